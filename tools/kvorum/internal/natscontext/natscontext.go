// Package natscontext reads a context of the nats command line, with that program's own library.
package natscontext

import (
	"fmt"
	"path/filepath"

	"github.com/nats-io/jsm.go/natscontext"
	"github.com/nats-io/nats.go"
)

// Context has the servers and the connection options of a nats CLI context.
type Context struct {
	URLs    string
	Options []nats.Option
}

// Load reads the context with a name, or the file at an absolute path.
func Load(name string) (Context, error) {
	var c *natscontext.Context
	var err error
	if filepath.IsAbs(name) {
		c, err = natscontext.NewFromFile(name)
	} else {
		c, err = natscontext.New(name, true)
	}
	if err != nil {
		return Context{}, fmt.Errorf("NATS context %q: %w (nats context ls lists the contexts)", name, err)
	}
	options, err := c.NATSOptions()
	if err == nil {
		err = check(options)
	}
	if err != nil {
		return Context{}, fmt.Errorf("NATS context %q: %w", name, err)
	}
	return Context{URLs: c.ServerURL(), Options: options}, nil
}

// check applies the options once, so that an unreadable file is reported before any attempt to
// connect.
func check(options []nats.Option) error {
	var o nats.Options
	for _, apply := range options {
		if err := apply(&o); err != nil {
			return err
		}
	}
	return nil
}

// WithoutCredentials is an option that removes the credentials of the options before it.
func WithoutCredentials(o *nats.Options) error {
	o.User, o.Password, o.Token, o.Nkey = "", "", "", ""
	o.UserJWT, o.SignatureCB = nil, nil
	return nil
}
