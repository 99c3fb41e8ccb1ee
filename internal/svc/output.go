package svc

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"sync"
	"time"
)

// readerPatience is how long writing a log line may block while the process that reads the log has stalled.
const readerPatience = 100 * time.Millisecond

// output writes log lines to a reader that may stall, such as a pager or a log driver whose disk hangs. Write waits for at most
// readerPatience, and further lines are dropped until the stalled line has been written. So a service never blocks on its log.
// With a working reader, a line has been written when Write returns.
type output struct {
	mu      sync.Mutex
	lines   chan []byte
	written chan struct{}
	stuck   bool // the last line has not been written yet
	lost    int  // the number of lines that were dropped while the output was stuck
}

func newOutput(w io.Writer) *output {
	o := &output{lines: make(chan []byte), written: make(chan struct{}, 1)}
	go func() {
		for line := range o.lines {
			_, _ = w.Write(line) // there is nowhere to report an error
			o.written <- struct{}{}
		}
	}()
	return o
}

// Write implements io.Writer. It never fails.
func (o *output) Write(line []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.stuck {
		select {
		case <-o.written:
			o.stuck = false
		default:
			o.lost++
			return len(line), nil
		}
	}
	text := bytes.Clone(line)
	if o.lost > 0 {
		format := "(%d log lines dropped: the output was blocked)\n"
		if bytes.HasPrefix(line, []byte("{")) { // the log is JSON
			format = `{"level":"WARN","msg":"log lines dropped: the output was blocked","lines":%d}` + "\n"
		}
		text = append(fmt.Appendf(nil, format, o.lost), text...)
		o.lost = 0
	}
	o.lines <- text
	select {
	case <-o.written:
	case <-time.After(readerPatience):
		o.stuck = true
	}
	return len(line), nil
}

// stderr is where the process's log goes.
var stderr = sync.OnceValue(func() io.Writer { return newOutput(os.Stderr) })
