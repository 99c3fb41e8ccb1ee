package drivers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	jet "github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// jetstream is JetStream's KV with three replicas. With synced it syncs before
// it acknowledges, which is not its default.
type jetstream struct {
	bin    string
	synced bool
	group  procs.Group
	urls   []string
}

func (j *jetstream) Name() string {
	if j.synced {
		return "js-always"
	}
	return "js-default"
}

func (j *jetstream) Servers() *procs.Group { return &j.group }

func (j *jetstream) Has(k Kind) bool {
	return k == Put || k == GetSerializable || k == CompareAndPut || k == Add || k == Watching || k == Outliving
}

// bucket is the name of the KV store.
const bucket = "bench"

func (j *jetstream) Start(ctx context.Context, dir string) error {
	j.group, j.urls = procs.Group{}, nil
	ports, err := procs.FreePorts(6)
	if err != nil {
		return err
	}
	for i := range 3 {
		name := fmt.Sprintf("n%d", i)
		sync := ""
		if j.synced {
			sync = "sync_interval: always"
		}
		var routes []string
		for r := range 3 {
			if r != i {
				routes = append(routes, fmt.Sprintf("%q", "nats://"+ports[3+r]))
			}
		}
		config := fmt.Sprintf("server_name: %s\nlisten: %q\njetstream { store_dir: %q, %s }\ncluster { name: c, listen: %q, routes: [%s] }\n",
			name, ports[i], filepath.Join(dir, name), sync, ports[3+i], strings.Join(routes, ","))
		path := filepath.Join(dir, name+".conf")
		if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
			return err
		}
		j.group.Add(dir, name, filepath.Join(j.bin, "nats-server"), "-c", path)
		j.urls = append(j.urls, "nats://"+ports[i])
	}
	if err := j.group.Start(); err != nil {
		return err
	}
	return createBucket(ctx, j.urls)
}

// createBucket makes the bucket.
func createBucket(ctx context.Context, urls []string) (err error) {
	var nc *nats.Conn
	if err = procs.Poll(StartTimeout, "JetStream to listen", func() bool {
		nc, err = nats.Connect(strings.Join(urls, ","))
		return err == nil
	}); err != nil {
		return err
	}
	defer nc.Close()
	js, err := jet.New(nc)
	if err != nil {
		return err
	}
	return procs.Poll(StartTimeout, "JetStream's bucket", func() bool {
		once, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		kv, err := js.CreateOrUpdateKeyValue(once, jet.KeyValueConfig{Bucket: bucket, Replicas: 3, History: 1})
		if err != nil {
			return false
		}
		_, err = kv.Put(once, "ready", nil)
		return err == nil
	})
}

// Ready reads the newest value of a key through each server, from the stream's
// leader, which is the nearest to a linearizable read that it has.
func (j *jetstream) Ready(ctx context.Context) error {
	return allReady(ctx, len(j.urls), func(ctx context.Context, i int) error {
		var nc *nats.Conn
		if err := procs.Poll(StartTimeout, "JetStream to listen", func() (ok bool) {
			c, err := nats.Connect(j.urls[i])
			nc = c
			return err == nil || ctx.Err() != nil
		}); err != nil || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		defer nc.Close()
		return answers(ctx, func(once context.Context) bool {
			m, err := nc.RequestWithContext(once, "$JS.API.STREAM.MSG.GET.KV_"+bucket, []byte(`{"last_by_subj":"$KV.`+bucket+`.ready"}`))
			return err == nil && strings.Contains(string(m.Data), `"message"`)
		})
	})
}

func (j *jetstream) Stop() { j.group.Kill() }

func (j *jetstream) Leader(ctx context.Context) (int, error) {
	nc, err := nats.Connect(strings.Join(j.urls, ","))
	if err != nil {
		return 0, err
	}
	defer nc.Close()
	js, err := jet.New(nc)
	if err != nil {
		return 0, err
	}
	s, err := js.Stream(ctx, "KV_"+bucket)
	if err != nil {
		return 0, err
	}
	for i, p := range j.group.Procs {
		if c := s.CachedInfo().Cluster; c != nil && p.Name == c.Leader {
			return i, nil
		}
	}
	return 0, errors.New("JetStream's bucket has no leader")
}

func (j *jetstream) Open(ctx context.Context, connections int, to Place) (Session, error) {
	urls, err := to.Of(ctx, j, j.urls)
	if err != nil {
		return nil, err
	}
	return OpenKeyValue(ctx, urls, connections)
}

func OpenKeyValue(ctx context.Context, urls []string, connections int) (Session, error) {
	s := &JetSession{}
	for i := range connections {
		if err := s.connect(ctx, Rotate(urls, i)); err != nil {
			s.Close()
			return nil, err
		}
	}
	return s, nil
}

type JetSession struct {
	conns     []*nats.Conn
	streams   []jet.JetStream
	kvs       []jet.KeyValue
	revisions [ClientsMax]uint64
}

func (s *JetSession) connect(ctx context.Context, urls []string) error {
	nc, err := nats.Connect(strings.Join(urls, ","), DontRandomize, nats.MaxReconnects(-1), nats.ReconnectWait(100*time.Millisecond))
	if err != nil {
		return err
	}
	s.conns = append(s.conns, nc)
	js, err := jet.New(nc)
	if err != nil {
		return err
	}
	s.streams = append(s.streams, js)
	kv, err := js.KeyValue(ctx, bucket)
	s.kvs = append(s.kvs, kv)
	return err
}

// jetKey: a key must not begin with a slash there.
func jetKey(key string) string { return strings.TrimPrefix(key, "/") }

func (s *JetSession) Do(ctx context.Context, k Kind, n int, key string, value []byte) (err error) {
	kv := s.kvs[n%len(s.kvs)]
	switch k {
	case Put:
		_, err = kv.Put(ctx, jetKey(key), value)
	case Get, GetSerializable: // the same call: which one it is depends on the server
		_, err = kv.Get(ctx, jetKey(key))
	case CompareAndPut:
		var revision uint64
		if revision, err = kv.Update(ctx, jetKey(key), value, s.revisions[n]); err == nil {
			s.revisions[n] = revision
		}
	case Add:
		err = s.add(ctx, n, key)
	default:
		err = ErrUnsupported
	}
	return err
}

// PutAll has all puts on the way at the same time: there are no transactions.
func (s *JetSession) PutAll(ctx context.Context, n int, keys []string, value []byte) error {
	js := s.streams[n%len(s.streams)]
	var sent []jet.PubAckFuture
	for _, key := range keys {
		f, err := js.PublishAsync("$KV."+bucket+"."+jetKey(key), value)
		if err != nil {
			return err
		}
		sent = append(sent, f)
	}
	for _, f := range sent {
		select {
		case <-f.Ok():
		case err := <-f.Err():
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (s *JetSession) Watch(ctx context.Context, n int, key string, event func(int64, []byte)) error {
	w, err := s.kvs[n%len(s.kvs)].Watch(ctx, jetKey(key), jet.UpdatesOnly())
	if err != nil {
		return err
	}
	go func() {
		for e := range w.Updates() {
			if e != nil {
				event(int64(e.Revision()), e.Value())
			}
		}
	}()
	return nil
}

func (s *JetSession) Leases(context.Context, int) error { return ErrUnsupported }
func (s *JetSession) Keep(context.Context, int) error   { return ErrUnsupported }

func (s *JetSession) Close() {
	for _, nc := range s.conns {
		nc.Close()
	}
}
