package localroute

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
)

// parser reads what a server sends on a route.
type parser struct {
	cfg     Config
	in      *bufio.Reader
	handler Handler
	msg     Msg
	fields  [][]byte
}

var errProtocol = errors.New("unexpected line on the local route")

// next handles one operation. It returns PING or PONG if it was one of those.
func (p *parser) next() (verb string, err error) {
	line, err := p.in.ReadSlice('\n')
	if err != nil {
		return "", err
	}
	// Not bytes.Fields: subjects may contain what Unicode counts as white space.
	f := p.fields[:0]
	for field := range bytes.SplitSeq(bytes.TrimRight(line, "\r\n"), []byte{' '}) {
		if len(field) > 0 {
			f = append(f, field)
		}
	}
	p.fields = f
	if len(f) == 0 {
		return "", errProtocol
	}
	switch string(f[0]) {
	case "RMSG":
		err = p.message(f[1:], 1)
	case "HMSG":
		err = p.message(f[1:], 2)
	case "RS+", "RS-":
		if len(f) == 3 && string(f[1]) != p.cfg.PrivateAccount && !bytes.ContainsAny(bytes.TrimSuffix(f[2], []byte(".*")), "*>") {
			p.handler.Interest(p.accountName(f[1]), string(f[2]), f[0][2] == '+')
		}
	case "PING":
		return "PING", nil
	case "PONG":
		return "PONG", nil
	case "INFO", "CONNECT", "+OK":
	default:
		err = fmt.Errorf("%w: %.200q", errProtocol, line)
	}
	return "", err
}

// message reads ACCOUNT SUBJECT [REPLY | + REPLY QUEUES | "|" QUEUES] [HEADER_SIZE] SIZE, and the payload.
func (p *parser) message(f [][]byte, sizes int) error {
	if len(f) < 2+sizes {
		return errProtocol
	}
	size, err := strconv.Atoi(string(f[len(f)-1]))
	header := 0
	if err == nil && sizes == 2 {
		header, err = strconv.Atoi(string(f[len(f)-2]))
	}
	if err != nil || header < 0 || header > size || size > p.cfg.MessageBytesMax {
		return errProtocol
	}
	m := &p.msg
	*m = Msg{Account: p.accountName(f[0]), Subject: string(f[1])}
	switch between := f[2 : len(f)-sizes]; {
	case len(between) == 1:
		m.Reply = string(between[0])
	case len(between) > 1 && string(between[0]) == "+":
		m.Reply = string(between[1])
	}
	var payload []byte
	if size+2 <= p.in.Size() {
		if payload, err = p.in.Peek(size + 2); err == nil {
			_, err = p.in.Discard(size + 2) // the payload stays valid until the next read
		}
	} else {
		payload, m.owned = make([]byte, size+2), true
		_, err = io.ReadFull(p.in, payload)
	}
	if err != nil {
		return err
	}
	m.Header, m.Data = payload[:header], payload[header:size]
	p.handler.Message(m)
	return nil
}

func (p *parser) accountName(account []byte) string {
	if string(account) == p.cfg.DefaultAccount {
		return ""
	}
	return string(account)
}
