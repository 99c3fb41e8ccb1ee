package fair

import "context"

// Call is the context of a call that a gateway serves for one of its clients. The Go client passes
// the name of the client's connection on to the nodes.
type Call struct {
	context.Context
	// Sender is the user or connection whose share of the gateway's resources the call uses.
	Sender Sender
	// Busy is set if the sender has many calls in progress.
	Busy       bool
	connection [1]string
}

type callKey struct{}

// NewCall returns the context of a call on the connection with this name.
func NewCall(ctx context.Context, connection string) *Call {
	return &Call{Context: ctx, Sender: Connection(connection), connection: [1]string{connection}}
}

// CallOf returns the Call that ctx is derived from, or nil.
func CallOf(ctx context.Context) *Call {
	c, _ := ctx.Value(callKey{}).(*Call)
	return c
}

// SenderOf returns the sender of the Call that ctx is derived from, or the zero Sender.
func SenderOf(ctx context.Context) Sender {
	if c := CallOf(ctx); c != nil {
		return c.Sender
	}
	return Sender{}
}

// Value implements context.Context.
func (c *Call) Value(key any) any {
	if key == (callKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// Header returns the value of api.HeaderSender. It must not be changed.
func (c *Call) Header() []string { return c.connection[:] }
