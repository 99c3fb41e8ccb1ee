package main

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// toSubject returns the form of a key in a subject: /hosts/example.com is hosts.example%2Ecom.
func toSubject(key string) string {
	var escaped strings.Builder
	for _, b := range []byte(key) {
		if b < '!' || b > '~' || strings.ContainsRune(".*>%", rune(b)) {
			fmt.Fprintf(&escaped, "%%%02X", b)
		} else {
			escaped.WriteByte(b)
		}
	}
	path, rooted := strings.CutPrefix(escaped.String(), "/")
	tokens := strings.Split(path, "/")
	for i := range tokens {
		tokens[i] = cmp.Or(tokens[i], "%")
	}
	if !rooted {
		tokens = slices.Insert(tokens, 0, "~")
	} else if tokens[0] == "~" {
		tokens[0] = "%7E"
	}
	return strings.Join(tokens, ".")
}

// toKey reverses toSubject.
func toKey(subject string) string {
	segments := strings.Split(subject, ".")
	for i := range segments {
		segments[i], _ = url.PathUnescape(segments[i]) // empty for a lone %
	}
	if strings.HasPrefix(subject, "~.") {
		return strings.Join(segments[1:], "/")
	}
	return "/" + strings.Join(segments, "/")
}
