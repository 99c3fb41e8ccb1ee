package drivers

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// stock is Kvorum driven by nats.go alone, as the recipes for other languages do: one message for
// each request, without batches, retries or message ids. It runs all processes and APIs of docker-compose.yml.
type stock struct{ Kvorum }

func (s *stock) Name() string { return "stock" }

// Start adds the standalone gateway and the console, which get no requests.
func (s *stock) Start(ctx context.Context, dir string) error {
	if err := s.Kvorum.Start(ctx, dir); err != nil {
		return err
	}
	ports, err := procs.FreePorts(2)
	if err != nil {
		return err
	}
	nodes := strings.Join(s.URLs, ",")
	gateway := s.group.Add(dir, "gateway", filepath.Join(s.Bin, "kvorum-etcd"), "--nats", nodes, "--listen", ports[0], "--secret-file", filepath.Join(dir, "secret"))
	console := s.group.Add(dir, "console", filepath.Join(s.Bin, "kvorum-console"), "--nats", nodes, "--listen", ports[1])
	for _, p := range []*procs.Proc{gateway, console} {
		p.Stateless = true
		if err := p.Start(); err != nil {
			return err
		}
	}
	return etcdReady(ctx, []string{"http://" + ports[0]})
}

func (s *stock) Has(k Kind) bool {
	return slices.Contains([]Kind{Put, Get, GetSerializable, CompareAndPut, Add, ListValues, ListKeys, Outliving}, k)
}

func (s *stock) Open(ctx context.Context, connections int, to Place) (Session, error) {
	urls, err := to.Of(ctx, s, s.URLs)
	if err != nil {
		return nil, err
	}
	opened := &stockSession{KvorumSession: &KvorumSession{}}
	for i := range connections {
		nc, err := nats.Connect(strings.Join(Rotate(urls, i), ","), DontRandomize)
		if err != nil {
			opened.Close()
			return nil, err
		}
		opened.conns = append(opened.conns, nc)
		if to == Movable || to == AroundLeader {
			continue // the Go client must not help the connection to fail over
		}
		// The Go client shares the connection, so that the servers see no more connections than the row states.
		opened.Clients = append(opened.Clients, client.New(nc))
	}
	return opened, nil
}

// stockSession sends the measured requests with nats.go. It uses the Go client only to fill and age the store.
type stockSession struct {
	*KvorumSession
	conns   []*nats.Conn
	written [ClientsMax]string // the revision of each client's last compare-and-put
}

func (s *stockSession) Do(ctx context.Context, k Kind, n int, key string, value []byte) error {
	tokens := strings.ReplaceAll(key[1:], "/", ".")
	m := &nats.Msg{Subject: api.SubjectPut + tokens, Data: value}
	switch k {
	case Put:
	case CompareAndPut:
		m.Header = nats.Header{api.HeaderIfRevision: {cmp.Or(s.written[n], "0")}}
	case Add:
		m.Header, m.Data = nats.Header{api.HeaderAdd: {"1"}}, nil
	case Get:
		m = &nats.Msg{Subject: api.SubjectGet + tokens}
	case GetSerializable:
		m = &nats.Msg{Subject: api.SubjectGet + tokens, Header: nats.Header{api.HeaderConsistency: {api.ConsistencySerializable}}}
	case ListValues, ListKeys:
		return list(ctx, s.conns[n%len(s.conns)], k == ListKeys)
	default:
		return ErrUnsupported
	}
	reply, err := s.conns[n%len(s.conns)].RequestMsgWithContext(ctx, m)
	if err != nil {
		return err
	}
	if err := api.ParseError(reply.Header, reply.Data); err != nil {
		return fmt.Errorf("%s: %w", m.Subject, err)
	}
	if k == CompareAndPut {
		s.written[n] = reply.Header.Get(api.HeaderRevision)
	}
	return nil
}

// list reads all pages of kv.list in JSON, and fails unless they have ListedKeys keys.
func list(ctx context.Context, nc *nats.Conn, keysOnly bool) error {
	request := struct {
		KeysOnly bool   `json:"keys_only,omitempty"`
		Continue string `json:"continue,omitempty"`
	}{KeysOnly: keysOnly}
	subject, keys := api.SubjectList+"."+strings.Trim(Prefix, "/"), 0
	for {
		body, err := json.Marshal(request)
		if err != nil {
			return err
		}
		reply, err := nc.RequestWithContext(ctx, subject, body)
		if err != nil {
			return err
		}
		if err := api.ParseError(reply.Header, reply.Data); err != nil {
			return fmt.Errorf("%s: %w", subject, err)
		}
		var page struct {
			KVs      []struct{} `json:"kvs"`
			Continue string     `json:"continue"`
		}
		if err := json.Unmarshal(reply.Data, &page); err != nil {
			return err
		}
		keys += len(page.KVs)
		if page.Continue == "" {
			break
		}
		request.Continue = page.Continue
	}
	if keys != ListedKeys {
		return fmt.Errorf("%d keys, not %d", keys, ListedKeys)
	}
	return nil
}

func (s *stockSession) Close() {
	s.KvorumSession.Close()
	for _, nc := range s.conns {
		nc.Close()
	}
}
