package transport

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"syscall"

	"github.com/kvorum/kvorum/libs/api"
)

// servers is the servers that Connect was given.
type servers struct {
	urls  string // as nats.Connect takes them
	shown string // urls without credentials, for error messages
	user  bool   // there are credentials
}

const (
	// redacted replaces an address that may be a part of a credential.
	redacted   = "(redacted)"
	escapeHint = "percent-encode special characters in the user name and password as %XX"
)

// parseServers parses a list of addresses. An address without credentials gets the first credentials in the list, because all
// addresses belong to one cluster. Errors must not quote an address, which can contain a password.
func parseServers(urls string) (servers, error) {
	var all []*url.URL
	var user *url.Userinfo
	for i, at := range strings.Split(urls, ",") {
		at = strings.TrimSpace(at)
		if at == "" {
			continue
		}
		if !strings.Contains(at, "://") {
			at = "nats://" + at
		}
		// An @ after the host means that an unescaped /, ? or # has cut a credential short.
		u, err := url.Parse(at)
		if err != nil || strings.Count(at, "@") != strings.Count(authority(at), "@") || (u.User == nil && strings.Contains(at, "@")) {
			return servers{}, api.Errorf(api.KindBadRequest, "address %d is not a URL like nats://HOST:PORT%s", i+1, urlHint(urls, at))
		}
		if user == nil {
			user = u.User
		}
		all = append(all, u)
	}
	if !strings.ContainsAny(urls, "@?#") {
		return servers{urls: urls, shown: urls}, nil
	}
	s := servers{urls: urls, shown: showServers(all), user: user != nil}
	if s.user {
		var list []string
		for _, u := range all {
			if u.User == nil {
				u.User = user
			}
			list = append(list, escapeCommas(u.String()))
		}
		s.urls = strings.Join(list, ",")
	}
	return s, nil
}

// urlHint returns advice for an invalid address if the list of URLs shows a typical mistake, and otherwise "".
func urlHint(urls, address string) string {
	switch {
	case strings.Contains(urls, "@"):
		return ": " + escapeHint
	case strings.ContainsAny(address, " \t\r\n;"):
		return ": separate addresses with commas"
	}
	return ""
}

// authority is the part of a URL between its scheme and its path.
func authority(address string) string {
	_, rest, _ := strings.Cut(address, "://")
	if end := strings.IndexAny(rest, "/?#"); end >= 0 {
		return rest[:end]
	}
	return rest
}

// escapeCommas escapes the commas in a URL, because nats.Connect splits its argument at commas. url.URL.String leaves commas in
// credentials unescaped.
func escapeCommas(address string) string { return strings.ReplaceAll(address, ",", "%2C") }

// showServers lists addresses for error messages, without credentials. A credential with an unescaped comma is parsed as several
// addresses, which could reveal parts of it. So an address before the last one with an @ is shown only if it has the same
// credentials as that last address.
func showServers(all []*url.URL) string {
	shown := make([]string, len(all))
	var last *url.Userinfo
	for i, u := range slices.Backward(all) {
		switch {
		case last != nil && (last.String() == "" || u.User.String() != last.String()):
			shown[i] = redacted
		case slices.Contains([]string{"nats", "tls", "ws", "wss"}, u.Scheme):
			shown[i] = u.Scheme + "://" + u.Host
		default:
			shown[i] = u.Host
		}
		if last == nil {
			last = u.User
		}
	}
	return strings.Join(shown, ",")
}

// explain describes why connecting failed. Errors of the network and of TLS quote hosts and ports. So if an address is redacted
// because it may be part of a credential, explain gives only the kind of error.
func (s servers) explain(err error) string {
	var (
		invalid *url.Error
		lookup  *net.DNSError
		errno   syscall.Errno
	)
	kind := "connection failed"
	switch {
	case errors.As(err, &invalid) && !s.user && !strings.Contains(s.shown, redacted):
		return "invalid URL"
	case errors.As(err, &invalid): // this error quotes the whole URL, including credentials
		kind = "invalid URL"
	case deferredLogin(err) != "":
		return deferredLogin(err)
	case !strings.Contains(s.shown, redacted):
		return err.Error()
	case err == errRefused, err == errSilent:
		kind = err.Error()
	case errors.As(err, &lookup):
		kind = "host lookup failed"
	case errors.As(err, &errno):
		kind = errno.Error()
	case untrusted(err):
		kind = "the server's certificate is not trusted"
	case lacksCertificate(err):
		kind = "tls: certificate required"
	}
	return fmt.Sprintf("%s (%s)", kind, escapeHint)
}
