package embedded

import (
	"bytes"
	"net"
	"strconv"

	"github.com/nats-io/nats.go"
)

// nats.go silently skips two parts of a header block: all that follows an empty line, and a line that begins with a colon. The
// decoded message does not show that, so a write could run without its condition. The connections of this process therefore look at
// each block before nats.go does, and overwrite such a block with blanks from that point on. nats.go then fails to decode it, and
// delivers the message without any headers, which natsbus.CheckHeaders refuses.

// strictHeaders opens in-process connections on which nats.go decodes a header block completely or not at all.
type strictHeaders struct{ server nats.InProcessConnProvider }

// InProcessConn implements nats.InProcessConnProvider.
func (s strictHeaders) InProcessConn() (net.Conn, error) {
	conn, err := s.server.InProcessConn()
	if err != nil {
		return nil, err
	}
	return &strictConn{Conn: conn}, nil
}

type strictConn struct {
	net.Conn
	scanner headerScanner
}

func (c *strictConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.scanner.scan(p[:n])
	return n, err
}

// headerScanner follows what a NATS server sends to a client, in pieces of any size.
type headerScanner struct {
	control      []byte // the beginning of the current control line
	header, body int    // the bytes of the current message that are yet to come

	// These fields describe the current header block.
	column    int  // the length of its current line so far
	text      bool // that line is more than a carriage return
	malformed bool
}

func (s *headerScanner) scan(p []byte) {
	for len(p) > 0 {
		var n int
		switch {
		case s.header > 0:
			n = min(s.header, len(p))
			s.scanHeader(p[:n])
		case s.body > 0:
			n = min(s.body, len(p))
			s.body -= n
		default:
			line, rest, complete := bytes.Cut(p, []byte("\n"))
			n, s.control = len(p)-len(rest), append(s.control, line...)
			if complete {
				s.endControlLine()
			}
		}
		p = p[n:]
	}
}

// endControlLine reads the sizes from "MSG ... TOTAL" or "HMSG ... HEADER TOTAL". The line break after a message is an empty
// control line.
func (s *headerScanner) endControlLine() {
	line := bytes.TrimSuffix(s.control, []byte("\r"))
	*s = headerScanner{control: s.control[:0]}
	switch {
	case bytes.HasPrefix(line, []byte("MSG ")):
		_, s.body = cutSize(line)
	case bytes.HasPrefix(line, []byte("HMSG ")):
		line, s.body = cutSize(line)
		_, s.header = cutSize(line)
		s.body -= s.header
	}
}

func cutSize(line []byte) (before []byte, size int) {
	before, last, _ := bytes.CutLast(line, []byte(" "))
	size, _ = strconv.Atoi(string(last)) // the server has checked it
	return before, size
}

func (s *headerScanner) scanHeader(p []byte) {
	for i, b := range p {
		s.header--
		if b == '\n' {
			s.malformed = s.malformed || (!s.text && s.header > 0)
			s.column, s.text = 0, false
		} else {
			s.malformed = s.malformed || (s.column == 0 && b == ':')
			s.column, s.text = s.column+1, s.column > 0 || b != '\r'
		}
		if s.malformed {
			p[i] = ' '
		}
	}
}
