//go:build !linux

package natsbus

// keepBusyRoutes needs Linux's TCP statistics. Elsewhere, only a pong answers a ping.
func (e *embedded) keepBusyRoutes() {}
