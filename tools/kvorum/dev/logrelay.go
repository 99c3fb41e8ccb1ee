package dev

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"os"
	"regexp"
)

// levelField matches the beginning of a line of slog, in text or JSON.
var levelField = regexp.MustCompile(`^(?:time=\S+ level=|\{"time":"[^"]*","level":")([A-Z]+)`)

// logRelay copies the warnings and errors from a program's growing log file. It reads the file instead of a pipe, so that the
// program never waits for the reader, and can still log after the reader was killed.
type logRelay struct {
	Name, Path string
	offset     int64
}

// Copy writes the new, complete lines whose level is at least minimum to w, each prefixed with the relay's name. A line without a
// level counts as an error, because it is a panic or says why the program has exited. An unreadable file is treated as having no
// new lines.
func (r *logRelay) Copy(w io.Writer, minimum slog.Level) {
	info, err := os.Stat(r.Path)
	if err != nil || info.Size() == r.offset {
		return
	}
	if info.Size() < r.offset { // it was truncated
		r.offset = 0
	}
	f, err := os.Open(r.Path)
	if err != nil {
		return
	}
	defer f.Close()
	lines := bufio.NewReader(io.NewSectionReader(f, r.offset, info.Size()-r.offset))
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return
		}
		r.offset += int64(len(line))
		if levelOf(line) >= minimum {
			fmt.Fprintf(w, "%s: %s", r.Name, line)
		}
	}
}

func levelOf(line []byte) (level slog.Level) {
	if m := levelField.FindSubmatch(line); m == nil || level.UnmarshalText(m[1]) != nil {
		return slog.LevelError
	}
	return level
}
