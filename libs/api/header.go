package api

import (
	"fmt"
	"net/url"
	"strings"
)

// HeaderText makes text safe as a header value: each byte that is not printable ASCII
// becomes %XX. Some NATS clients drop their connection when a header has other bytes.
func HeaderText(s string) string {
	if !strings.ContainsFunc(s, unprintable) {
		return s
	}
	var escaped []byte
	for _, c := range []byte(s) {
		if unprintable(rune(c)) {
			escaped = fmt.Appendf(escaped, "%%%02X", c)
		} else {
			escaped = append(escaped, c)
		}
	}
	return string(escaped)
}

// ParseHeaderText reverses HeaderText, provided that the original text contained no '%'. A value that cannot be a result of
// HeaderText is returned unchanged.
func ParseHeaderText(value string) string {
	if s, err := url.PathUnescape(value); err == nil && HeaderText(s) == value {
		return s
	}
	return value
}

func unprintable(c rune) bool { return c < ' ' || c > '~' }
