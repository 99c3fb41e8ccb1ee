package subcommand

import (
	"fmt"
	"io"
	"time"

	"github.com/nats-io/nats.go"
)

// TransferCommands are the commands that show their progress, because they may transfer much data. kvorum snapshot has its own
// progress line.
var TransferCommands = []string{"get", "put", "list", "txn", "history", "log", "dump", "export", "import", "apply", "diff", "revert", "undo", "mv", "cp"}

// Progress is printed after every progressSeconds consecutive seconds in each of which at least progressBytes were transferred.
const (
	progressSeconds = 3
	progressBytes   = 4 << 10
)

// showProgress reports a long transfer on a terminal, until the connection is closed.
func (s *Session) showProgress(nc *nats.Conn) {
	if meter, ok := nc.Opts.CustomDialer.(interface{ Transferred() int64 }); ok && s.Transfers && s.ErrTerminal {
		go printProgress(s.Err, meter.Transferred, nc.IsClosed)
	}
}

// printProgress prints whole lines, because the command's output may go to the same terminal.
func printProgress(to io.Writer, transferred func() int64, done func() bool) {
	var last, total int64
	seconds := 0
	for time.Sleep(time.Second); !done(); time.Sleep(time.Second) {
		now := transferred()
		moved := max(now-last, 0) // a new connection counts from 0
		last, total, seconds = now, total+moved, seconds+1
		if moved < progressBytes {
			seconds = 0
		} else if seconds%progressSeconds == 0 {
			fmt.Fprintf(to, "kvorum: %s transferred, %s/s\n", Size(uint64(total)), Size(uint64(moved)))
		}
	}
}
