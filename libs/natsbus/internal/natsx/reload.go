package natsx

import (
	"runtime/debug"
	"sync/atomic"

	"github.com/nats-io/nats-server/v2/server"
)

// Reloader lets a server.Authentication tell a reload from a login. ReloadOptions calls Check for
// every client, even one that has not sent CONNECT yet, and passes nothing that marks those calls.
// Logins go on meanwhile, so only the calling goroutine distinguishes them.
//
// The reloading goroutine is marked with debug.SetPanicOnFault, the one goroutine-local value that
// Go lets a program read. The setting itself only turns a memory fault into a panic.
type Reloader struct{ running atomic.Int32 }

// Reload changes a server's options.
func (r *Reloader) Reload(srv *server.Server, opts *server.Options) error {
	r.running.Add(1)
	defer r.running.Add(-1)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	return srv.ReloadOptions(opts)
}

// InReload reports whether the calling goroutine is inside Reload.
func (r *Reloader) InReload() bool {
	if r.running.Load() == 0 {
		return false
	}
	marked := debug.SetPanicOnFault(false)
	debug.SetPanicOnFault(marked)
	return marked
}
