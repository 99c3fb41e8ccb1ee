package badgerx

import (
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"strings"

	"github.com/dgraph-io/badger/v4"
)

// FlushLogger intercepts errors of memtable flushes, which Badger reports to its logger only.
// TestMetamorphicFaults fails if another version of Badger changes the message.
type FlushLogger struct {
	badger.Logger
	Failed func(error)
}

func (l FlushLogger) Errorf(format string, args ...any) {
	var err error
	if len(args) > 0 {
		err, _ = args[len(args)-1].(error)
	}
	switch {
	case strings.HasPrefix(format, "error flushing memtable") && err != nil:
		l.Failed(fmt.Errorf("badgerstore: flush a memtable: %w", err))
		// End Badger's flush goroutine. Otherwise it would retry forever, and append to a manifest that may end in a partial
		// record. Exiting is safe: the goroutine holds no lock here, and notifies Close in a deferred call.
		runtime.Goexit()
	case strings.HasPrefix(format, "while deleting file") && errors.Is(err, fs.ErrNotExist):
		// The store removes the files of flushed memtables itself.
	default:
		l.Logger.Errorf(format, args...)
	}
}
