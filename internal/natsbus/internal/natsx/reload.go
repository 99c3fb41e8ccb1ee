package natsx

import (
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats-server/v2/server"
)

// Reloader lets a server.Authentication tell a reload of the server's options from a login. ReloadOptions calls Check for every
// client, even one that has not sent CONNECT yet, and passes nothing that marks those calls. Real logins go on meanwhile, so the
// two can be distinguished only by the goroutine that calls Check.
//
// The reloading goroutine is marked with debug.SetPanicOnFault, the one goroutine-local value that
// Go lets a program read. The setting itself only turns a memory fault into a panic.
type Reloader struct {
	running atomic.Int32
	mu      sync.RWMutex // see Register
}

// Reload changes a server's options.
func (r *Reloader) Reload(srv *server.Server, opts *server.Options) error {
	r.mu.Lock()
	defer r.mu.Unlock()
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

// Register calls c.RegisterUser, but never during a reload. A reload reads each client's account and then writes it back, which
// could move a client that has just logged in back to the global account.
func (r *Reloader) Register(c server.ClientAuthentication, user *server.User) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	c.RegisterUser(user)
}
