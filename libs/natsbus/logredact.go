package natsbus

import "regexp"

// protocolExcerpt matches the raw input that nats-server appends to a parser error.
var protocolExcerpt = regexp.MustCompile(`(?s)(: proto='| \(snip: ).*`)

// withoutInput removes raw client input from a server log message. An excerpt of a malformed
// or oversized CONNECT can contain a password or a token.
func withoutInput(text string) string { return protocolExcerpt.ReplaceAllString(text, "") }
