//go:build !unix

package authority

// lock does nothing on this system, so only one process may use the CA's directory at a time.
func (a *Authority) lock() (unlock func(), err error) { return func() {}, nil }
