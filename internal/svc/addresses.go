package svc

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"

	"github.com/spf13/pflag"
)

// checkAddressSyntax validates the flags that take addresses, which it knows by their names. It
// resolves no host: a name that is unknown now may exist at the next start.
func checkAddressSyntax(fs *pflag.FlagSet) error {
	var errs []error
	listeners := map[string]string{}
	fs.VisitAll(func(f *pflag.Flag) {
		value := f.Value.String()
		if list, ok := f.Value.(pflag.SliceValue); ok {
			value = strings.Join(list.GetSlice(), ",")
		}
		err := checkAddressFlag(f.Name, value)
		if err == nil && strings.HasSuffix(f.Name, "listen") && value != "" && !strings.HasSuffix(value, ":0") {
			if other := listeners[value]; other != "" {
				err = fmt.Errorf("%s is also the address of --%s", value, other)
			}
			listeners[value] = f.Name
		}
		if err != nil {
			errs = append(errs, Usagef("--%s: %v", f.Name, err))
		}
	})
	return errors.Join(errs...)
}

func checkAddressFlag(name, value string) error {
	check := checkHostPort
	switch {
	case value == "":
		return nil
	case strings.HasSuffix(name, "listen"):
		return checkHostPort(value)
	case name == "advertise":
		if net.ParseIP(strings.Split(value, "%")[0]) == nil && strings.ContainsAny(value, ":/ ") {
			return fmt.Errorf("%q: want a host name or an IP address, without scheme or port", value)
		}
		return nil
	case name == "peers":
		check = checkPeer
	case name == "nats", name == "join":
		check = checkServerURL
	case name != "routes":
		return nil
	}
	for _, item := range List(value) {
		if err := check(item); err != nil {
			return err
		}
	}
	return nil
}

func checkHostPort(address string) error {
	host, port, err := net.SplitHostPort(address)
	if err == nil {
		_, err = net.LookupPort("tcp", port)
	}
	if err != nil || strings.ContainsAny(host, "/, ") {
		return fmt.Errorf("%q: want HOST:PORT, without a scheme", address)
	}
	return nil
}

func checkPeer(peer string) error {
	if _, address, _ := strings.Cut(peer, "="); checkHostPort(address) != nil {
		return fmt.Errorf("%q: want NAME=HOST:PORT", peer)
	}
	return nil
}

// checkServerURL validates the URL of a NATS server. Its error does not quote the address, which may contain a password.
func checkServerURL(address string) error {
	if !strings.Contains(address, "://") {
		address = "nats://" + address
	}
	u, err := url.Parse(address)
	if err == nil {
		_, err = net.LookupPort("tcp", u.Port())
	}
	if err != nil || strings.Contains(u.Path+u.RawQuery+u.Fragment, "@") {
		return errors.New("want URLs like nats://HOST:PORT; in a user name or password, percent-encode everything but letters and digits")
	}
	return nil
}
