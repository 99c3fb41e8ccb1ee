package term

import (
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/term"
)

// Line is a line of text with a style.
type Line struct {
	Text  string
	Style string // "", Bold or Reverse
}

// Styles are SGR parameters of ECMA-48.
const (
	Bold    = "1"
	Reverse = "7"
)

// FullScreen is a terminal in raw mode that shows the alternate screen, without cursor
// or line wrapping.
type FullScreen struct {
	Quit    chan struct{} // closed on q, Ctrl-C or the end of input
	Resized chan os.Signal

	out   *os.File
	in    int
	saved *term.State // the previous state of in; nil if in is not a terminal

	mu     sync.Mutex
	closed bool
}

const (
	enterFullScreen = "\x1b[?1049h\x1b[?25l\x1b[?7l"
	leaveFullScreen = "\x1b[?7h\x1b[?25h\x1b[?1049l"
)

// OpenFullScreen takes over the terminal until Close. out must be a Writer that wraps an *os.File.
func OpenFullScreen(in io.Reader, out io.Writer) (*FullScreen, error) {
	t := &FullScreen{out: out.(Writer).Writer.(*os.File), Quit: make(chan struct{}), Resized: make(chan os.Signal, 1)}
	if f, ok := in.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		t.in = int(f.Fd())
		var err error
		if t.saved, err = term.MakeRaw(t.in); err != nil {
			return nil, fmt.Errorf("prepare the terminal: %w", err)
		}
		go t.read(f)
	}
	signal.Notify(t.Resized, syscall.SIGWINCH)
	if _, err := t.out.WriteString(enterFullScreen); err != nil {
		t.Close()
		return nil, err
	}
	return t, nil
}

// read waits for q and Ctrl-C.
func (t *FullScreen) read(f *os.File) {
	defer close(t.Quit)
	for key := make([]byte, 1); ; {
		if n, err := f.Read(key); err != nil || (n == 1 && strings.Contains("qQ\x03", string(key))) {
			return
		}
	}
}

// Draw replaces the display with the lines that render returns for its current size.
func (t *FullScreen) Draw(render func(width, height int) []Line) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil
	}
	width, height, err := term.GetSize(int(t.out.Fd()))
	if err != nil {
		return fmt.Errorf("get the terminal size: %w", err)
	}
	if width == 0 || height == 0 { // unknown
		width, height = 80, 24
	}
	frame := "\x1b[H"
	lines := render(width, height)
	for i, l := range lines { // erase each line first: erasing after a full line would remove its last character
		if i > 0 {
			frame += "\r\n"
		}
		frame += "\x1b[K\x1b[" + l.Style + "m" + string(escape([]byte(l.Text))) + "\x1b[m"
	}
	if len(lines) < height {
		frame += "\r\n\x1b[J"
	}
	_, err = t.out.WriteString(frame)
	return err
}

// Close restores the terminal. It may be called more than once, and concurrently.
func (t *FullScreen) Close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return
	}
	t.closed = true
	signal.Stop(t.Resized)
	_, _ = t.out.WriteString(leaveFullScreen) // the terminal may be gone
	if t.saved != nil {
		_ = term.Restore(t.in, t.saved)
	}
}
