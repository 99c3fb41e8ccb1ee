package drivers

import "context"

// NATSKV is Kvorum with --nats-kv, driven by the same KeyValue client as JetStream. There is no
// watch fan-out: the nodes deliver to KeyValue watchers themselves.
type NATSKV struct{ Kvorum }

func (n *NATSKV) Name() string { return "nats-kv" }

func (n *NATSKV) Has(k Kind) bool {
	return k == Put || k == Get || k == GetSerializable || k == CompareAndPut || k == Watching
}

func (n *NATSKV) Start(ctx context.Context, dir string) error {
	if err := n.Kvorum.Start(ctx, dir); err != nil {
		return err
	}
	return createBucket(ctx, n.URLs)
}

func (n *NATSKV) Open(ctx context.Context, connections int, to Place) (Session, error) {
	urls, err := to.Of(ctx, n, n.URLs)
	if err != nil {
		return nil, err
	}
	return OpenKeyValue(ctx, urls, connections)
}
