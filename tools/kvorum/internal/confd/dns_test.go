package confd

import (
	"context"
	"net"
	"strings"
	"testing"
	"text/template"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tools/kvorum/internal/render"
)

// respond knows web.test and its service, in descending order, and fails for broken.test.
func respond(m *dnsmessage.Message) {
	q := m.Questions[0]
	m.Response, m.Authoritative, m.Additionals = true, true, nil
	add := func(body dnsmessage.ResourceBody) {
		m.Answers = append(m.Answers, dnsmessage.Resource{Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: body})
	}
	switch name := q.Name.String(); {
	case strings.HasSuffix(name, "broken.test."):
		m.RCode = dnsmessage.RCodeServerFailure
	case !strings.HasSuffix(name, "web.test."):
		m.RCode = dnsmessage.RCodeNameError
	case q.Type == dnsmessage.TypeA:
		add(&dnsmessage.AResource{A: [4]byte{127, 0, 0, 9}})
		add(&dnsmessage.AResource{A: [4]byte{127, 0, 0, 10}})
	case q.Type == dnsmessage.TypeAAAA:
		add(&dnsmessage.AAAAResource{AAAA: [16]byte{15: 1}})
	case q.Type == dnsmessage.TypeSRV:
		add(&dnsmessage.SRVResource{Priority: 1, Weight: 5, Port: 81, Target: dnsmessage.MustNewName("b.test.")})
		add(&dnsmessage.SRVResource{Priority: 2, Weight: 6, Port: 80, Target: dnsmessage.MustNewName("a.test.")})
	}
}

// loopbackResolver sends all queries to a server of the test.
func loopbackResolver(t *testing.T) *net.Resolver {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	must.OK(t, err)
	t.Cleanup(func() { conn.Close() })
	go func() {
		for packet := make([]byte, 1500); ; {
			n, from, err := conn.ReadFrom(packet)
			if err != nil {
				return
			}
			var m dnsmessage.Message
			if m.Unpack(packet[:n]) == nil && len(m.Questions) == 1 {
				respond(&m)
				reply, _ := m.Pack()
				conn.WriteTo(reply, from)
			}
		}
	}()
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "udp", conn.LocalAddr().String())
	}}
}

func TestDNS(t *testing.T) {
	functions := dnsFunctions(t.Context(), loopbackResolver(t))
	for text, want := range (tree{
		`{{lookupIP "web.test."}} {{lookupIPV4 "web.test."}} {{lookupIPV6 "web.test."}}`:                      "[127.0.0.10 127.0.0.9 ::1] [127.0.0.10 127.0.0.9] [::1]",
		`{{range lookupSRV "http" "tcp" "web.test."}}{{.Target}}:{{.Port}}:{{.Priority}}:{{.Weight}} {{end}}`: "a.test.:80:2:6 b.test.:81:1:5 ",
		`{{lookupIP "none.test."}} {{lookupSRV "http" "tcp" "none.test."}} {{lookupIPV6 "127.0.0.1"}}`:        "[] [] []",
		`{{lookupIP "broken.test."}}`:               "",
		`{{lookupSRV "http" "tcp" "broken.test."}}`: "",
	}) {
		got, err := render.Execute(template.Must(template.New("t").Funcs(functions).Parse(text)))
		if string(got) != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q, %v; want %q", text, got, err, want)
		}
	}
}
