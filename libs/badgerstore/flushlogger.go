package badgerstore

import (
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"strings"

	"github.com/dgraph-io/badger/v4"
)

// flushLogger intercepts errors of memtable flushes, which Badger reports to its logger only.
// TestMetamorphicFaults fails if another version of Badger changes the message.
type flushLogger struct {
	badger.Logger
	failed func(error)
}

func (l flushLogger) Errorf(format string, args ...any) {
	var err error
	if len(args) > 0 {
		err, _ = args[len(args)-1].(error)
	}
	switch {
	case strings.HasPrefix(format, "error flushing memtable") && err != nil:
		l.failed(fmt.Errorf("badgerstore: flush a memtable: %w", err))
		// Badger would retry forever, and append to a manifest whose end is unknown. Its flush goroutine
		// holds no lock here, and tells Close of its exit in a deferred call.
		runtime.Goexit()
	case strings.HasPrefix(format, "while deleting file") && errors.Is(err, fs.ErrNotExist):
		// removeFlushedMemtables has removed it.
	default:
		l.Logger.Errorf(format, args...)
	}
}
