package natsbus

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestCheckHeaders(t *testing.T) {
	b := startClient(t, users("").config("a"))
	arrived := make(chan *nats.Msg, 1)
	listen(t, service(t, b), "kv.get.x", "", arrived)
	raw := must.In(t).Get(net.Dial("tcp", strings.TrimPrefix(b.URL(), "nats://")))
	defer raw.Close()
	must.In(t).Get(bufio.NewReader(raw).ReadString('\n'))
	must.In(t).Get(fmt.Fprint(raw, "CONNECT {\"headers\":true,\"verbose\":false}\r\n"))
	for lines, want := range map[string]error{
		"":                             nil,
		"A: b\r\nA: c\r\nEmpty: \r\n":  nil,
		"A:b\r\nB:c\r\n":               nil,
		"A:     b \r\n":                nil,
		" Kv-If-Revision: 0\r\n":       errHeaderName,
		"kv-if-revision : 0\r\n":       errHeaderName,
		"A: b\nsee https://ci\r\n":     errHeaderName,
		"A: b\nc\r\n":                  errHeaderLine,
		"A: b\n\nc\r\n":                errHeaderLine,
		"A: b\r\n\r\nKv-Add: 1\r\n":    errHeaderLine,
		"\r\nKv-If-Revision: 0\r\n":    errHeaderLine,
		"A:b\r\nB:c\n\nd\r\nC:ttl\r\n": errHeaderLine,
		"A: b\n:c\r\n":                 errHeaderLine,

		// Each bare line feed is a byte shorter than nats.go would encode it, so the size does not show the hidden line.
		strings.Repeat("key: value\n", 22) + "\nKv-If-Revision: 0\r\n": errHeaderLine,
		strings.Repeat("key: value\n", 50) + "\nKv-If-Revision: 0\r\n": errHeaderLine,
	} {
		block := "NATS/1.0\r\n" + lines + "\r\n"
		must.In(t).Get(fmt.Fprintf(raw, "HPUB kv.get.x _INBOX.r %d %d\r\n%sv\r\n", len(block), len(block)+1, block))
		if got := CheckHeaders(first(t, arrived)); got != want {
			t.Errorf("%q: got %v, want %v", lines, got, want)
		}
	}
}
