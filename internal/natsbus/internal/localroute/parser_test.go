package localroute

import (
	"bufio"
	"bytes"
	"strings"
	"testing"
)

type subjectCheck struct{ t *testing.T }

func (subjectCheck) Interest(string, string, bool) {}

func (c subjectCheck) Message(m *Msg) {
	if m.Subject == "" || strings.ContainsAny(m.Subject+m.Reply, " \n") {
		c.t.Fatalf("subject %q, reply %q", m.Subject, m.Reply)
	}
}

func FuzzParser(f *testing.F) {
	f.Add([]byte("INFO {}\r\nRS+ KV a\r\nRS- KV a q 1\r\nPING\r\nRMSG KV a + b q 1\r\nv\r\nHMSG 7 a | q 2 3\r\nhhv\r\n"))
	f.Fuzz(func(t *testing.T, in []byte) {
		p := parser{cfg: Config{DefaultAccount: "KV", MessageBytesMax: 1 << 20}, in: bufio.NewReaderSize(bytes.NewReader(in), 64), handler: subjectCheck{t}}
		for {
			if _, err := p.next(); err != nil {
				return
			}
		}
	})
}
