// Package redact removes credentials from addresses before they are logged or printed.
//
// It does not use net/url: the addresses that end up in error messages are mostly those
// that do not parse, often because of an unescaped character in the password. Where the
// input is ambiguous, it removes too much.
package redact

import (
	"regexp"
	"strings"
	"sync"
)

// Invalid replaces an address in which the host cannot be told from a credential.
const Invalid = "(invalid address)"

const host = `([\pL\pN_.-]*|\[[\w:.%]+\])`

var (
	scheme    = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)^\s*(nats|nats-route|tls|wss?|https?)://`) })
	address   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\s*` + host + `(:\d{1,5})?(/[\w./~-]*)?\s*$`) })
	completed = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`@` + host + `:\d{1,5}/?\s*$`) })
	userinfo  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?s)://.*@`) })
)

// URLs removes user names, passwords and tokens from a comma-separated list of addresses, which may or may not have schemes.
func URLs(list string) string {
	var shown []string
	pieces, start := strings.Split(list, ","), 0
	for i, piece := range pieces {
		// Split only at a comma that follows a complete address, or precedes a scheme. Any other comma may be part of a password.
		if i+1 == len(pieces) || completed().MatchString(piece) || scheme().MatchString(pieces[i+1]) {
			shown = append(shown, hosts(strings.Join(pieces[start:i+1], ",")))
			start = i + 1
		}
	}
	return strings.Join(shown, ",")
}

// hosts keeps the leading scheme and the valid addresses that follow the last "@".
func hosts(s string) string {
	prefix := scheme().FindString(s)
	s = s[len(prefix):]
	items := strings.Split(s[strings.LastIndexByte(s, '@')+1:], ",")
	for i, item := range items {
		if !address().MatchString(item) {
			items = append(items[:i], Invalid)
			break
		}
	}
	return prefix + strings.Join(items, ",")
}

// Text removes everything between the first "://" and the last "@" of arbitrary text.
func Text(s string) string { return userinfo().ReplaceAllString(s, "://") }
