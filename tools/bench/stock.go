package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

// stock is Kvorum driven by nats.go alone, as the recipes for other languages do: one message for
// each request, without batches, retries or message ids.
type stock struct{ kvorum }

func (s *stock) name() string { return "stock" }

func (s *stock) has(k kind) bool {
	return k == put || k == get || k == getSerializable || k == compareAndPut
}

func (s *stock) open(ctx context.Context, connections int, to place) (session, error) {
	urls, err := to.of(ctx, s, s.urls)
	if err != nil {
		return nil, err
	}
	native, err := s.kvorum.open(ctx, connections, to)
	if err != nil {
		return nil, err
	}
	opened := &stockSession{kvorumSession: native.(*kvorumSession)}
	for i := range connections {
		nc, err := nats.Connect(from(urls, i)[0])
		if err != nil {
			opened.close()
			return nil, err
		}
		opened.conns = append(opened.conns, nc)
	}
	return opened, nil
}

// stockSession leaves filling and aging the store to the Go client.
type stockSession struct {
	*kvorumSession
	conns   []*nats.Conn
	written [clientsMax]string // the revision of each client's last compare-and-put
}

func (s *stockSession) do(ctx context.Context, k kind, n int, key string, value []byte) error {
	tokens := strings.ReplaceAll(key[1:], "/", ".")
	m := &nats.Msg{Subject: api.SubjectPut + tokens, Data: value}
	switch k {
	case put:
	case compareAndPut:
		m.Header = nats.Header{api.HeaderIfRevision: {cmp.Or(s.written[n], "0")}}
	case get:
		m = &nats.Msg{Subject: api.SubjectGet + tokens}
	case getSerializable:
		m = &nats.Msg{Subject: api.SubjectGet + tokens, Header: nats.Header{api.HeaderConsistency: {api.ConsistencySerializable}}}
	default:
		return errUnsupported
	}
	reply, err := s.conns[n%len(s.conns)].RequestMsgWithContext(ctx, m)
	if err != nil {
		return err
	}
	if err := api.ParseError(reply.Header, reply.Data); err != nil {
		return fmt.Errorf("%s: %w", m.Subject, err)
	}
	if k == compareAndPut {
		s.written[n] = reply.Header.Get(api.HeaderRevision)
	}
	return nil
}

func (s *stockSession) close() {
	s.kvorumSession.close()
	for _, nc := range s.conns {
		nc.Close()
	}
}
