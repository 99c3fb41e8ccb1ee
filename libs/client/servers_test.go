package client

import (
	"context"
	"errors"
	"net"
	"net/url"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// unresolvable fails like a resolver, quoting the address.
type unresolvable struct{}

func (unresolvable) Dial(_, address string) (net.Conn, error) {
	return nil, &net.DNSError{Name: address, Err: "no such host"}
}

// No part of a credential is in an error, whichever unescaped characters it contains.
func FuzzCredentialsInErrors(f *testing.F) {
	for _, special := range []string{"", ",", ",,", ", ", "/", "?", "#", "@", "%", "%2C", ":", " ", "://", "@x:1,", ",nats://", "[", "\n"} {
		f.Add(special, ",")
		f.Add(special, "")
	}
	f.Fuzz(func(t *testing.T, first, second string) {
		secret := "4711" + first + "qzj" + second + "xqv"
		for _, form := range []string{"nats://wkz:*@a:1", "wkz:*@a:1,b:2", "*@a:1", "a:1,tls://*@b:2", "nats://wkz:*@a:1,nats://wkz:*@b:2"} {
			_, err := Connect(context.Background(), strings.ReplaceAll(form, "*", secret), Timeout(1),
				NATS(nats.SkipHostLookup(), nats.SetCustomDialer(unresolvable{})))
			if !errors.Is(err, ErrBadRequest) && !errors.Is(err, ErrUnavailable) {
				t.Fatalf("%s with %q: %v", form, secret, err)
			}
			for _, part := range []string{"wkz", "4711", "qzj", "xqv"} {
				if strings.Contains(err.Error(), part) {
					t.Fatalf("%s with %q: %v", form, secret, err)
				}
			}
		}
	})
}

func TestEscapedCredentials(t *testing.T) {
	const name = "a,b/c@d?e#f%g:h"
	g := guard(t, map[string][]string{name: nil})
	c, err := Connect(within(t, patience), g.url(url.QueryEscape(name)+":"+url.QueryEscape(name))+",",
		NATS(nats.SkipHostLookup(), nats.SetCustomDialer(only{t, g.Addr().String()})))
	must.OK(t, err)
	defer c.Close()
	if got := c.Conn().Servers(); len(got) != 1 {
		t.Errorf("it would connect to %v", got)
	}
}

// only is a dialer for one address.
type only struct {
	t       *testing.T
	address string
}

func (o only) Dial(network, address string) (net.Conn, error) {
	if address != o.address {
		o.t.Errorf("dialled %s", address)
		return nil, net.ErrClosed
	}
	return net.Dial(network, address)
}
