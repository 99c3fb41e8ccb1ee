package svc

import (
	"regexp"
	"strings"
	"sync"
)

// This file removes credentials from addresses before they are logged or printed.
//
// It does not use net/url: the addresses that end up in error messages are mostly those
// that do not parse, often because of an unescaped character in the password. Where the
// input is ambiguous, it removes too much.

// invalidAddress replaces an address in which the host cannot be told from a credential.
const invalidAddress = "(invalid address)"

const hostPattern = `([\pL\pN_.-]*|\[[\w:.%]+\])`

var (
	schemePattern  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)^\s*(nats|nats-route|tls|wss?|https?)://`) })
	addressPattern = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^\s*` + hostPattern + `(:\d{1,5})?(/[\w./~-]*)?\s*$`)
	})
	completedPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`@` + hostPattern + `:\d{1,5}/?\s*$`) })
	userinfoPattern  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?s)://.*@`) })
)

// RedactURLs removes user names, passwords and tokens from a comma-separated list of addresses, which may or may not have schemes.
func RedactURLs(list string) string {
	var shown []string
	pieces, start := strings.Split(list, ","), 0
	for i, piece := range pieces {
		// Split only at a comma that follows a complete address, or precedes a scheme. Any other comma may be part of a password.
		if i+1 == len(pieces) || completedPattern().MatchString(piece) || schemePattern().MatchString(pieces[i+1]) {
			shown = append(shown, redactedHosts(strings.Join(pieces[start:i+1], ",")))
			start = i + 1
		}
	}
	return strings.Join(shown, ",")
}

// redactedHosts keeps the leading scheme and the valid addresses that follow the last "@".
func redactedHosts(s string) string {
	prefix := schemePattern().FindString(s)
	s = s[len(prefix):]
	items := strings.Split(s[strings.LastIndexByte(s, '@')+1:], ",")
	for i, item := range items {
		if !addressPattern().MatchString(item) {
			items = append(items[:i], invalidAddress)
			break
		}
	}
	return prefix + strings.Join(items, ",")
}

// RedactText removes everything between the first "://" and the last "@" of arbitrary text.
func RedactText(s string) string { return userinfoPattern().ReplaceAllString(s, "://") }
