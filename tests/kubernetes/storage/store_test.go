//go:build apiserver

package storage

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apiserver/pkg/apis/example"
	examplev1 "k8s.io/apiserver/pkg/apis/example/v1"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/etcd3"
	suite "k8s.io/apiserver/pkg/storage/testing"
	"k8s.io/apiserver/pkg/storage/value"
	"k8s.io/utils/clock"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

var (
	pods       = schema.GroupResource{Resource: "pods"}
	errDamaged = errors.New("the test has damaged this value")
)

// options are what a case needs beyond the defaults.
type options struct {
	serverFlags    []string
	resourcePrefix string // "/pods/" if empty
	reverseKey     storage.ReverseKeyFunc
}

// store is Kubernetes' storage layer on a new server, with the hooks that the suite asks of its driver.
type store struct {
	storage.Interface
	client      *clientv3.Client
	requests    *suite.KubernetesRecorder
	reads       *suite.KVRecorder
	watches     *suite.WatchRecorder
	codec       *codec
	transformer *transformer
	compactions int64 // the version of the key with which API servers agree on compactions
}

func newStore(t *testing.T, o options) *store {
	t.Helper()
	client := startServer(t, o.serverFlags...)
	s := &store{client: client.Client, codec: newCodec(t), transformer: &transformer{}}
	s.transformer.replace(newPrefixTransformer())
	s.requests = suite.NewKubernetesRecorder(client.Kubernetes)
	s.reads, s.watches = suite.NewKVRecorder(client.KV, s.requests), suite.NewWatchRecorder(client.Watcher)
	client.Kubernetes, client.KV, client.Watcher = s.requests, s.reads, s.watches

	compactor := etcd3.NewCompactor(s.client, 0, clock.RealClock{}, nil) // without an interval, it only observes compactions
	t.Cleanup(compactor.Stop)
	leases := etcd3.NewDefaultLeaseManagerConfig()
	leases.ReuseDurationSeconds = 1 // the default adds up to a minute to a TTL, and the suite waits for 30 seconds
	versioner := storage.APIObjectVersioner{}
	layer := must.In(t).Get(etcd3.New(client, compactor, s.codec,
		func() runtime.Object { return &example.Pod{} }, func() runtime.Object { return &example.PodList{} },
		o.reverseKey, "", cmp.Or(o.resourcePrefix, "/pods/"), pods, s.transformer, leases, etcd3.NewDefaultDecoder(s.codec, versioner), versioner))
	t.Cleanup(layer.Close)
	s.Interface = layer
	return s
}

// UnderlyingStorage implements suite.InterfaceWithPrefixTransformer.
func (s *store) UnderlyingStorage() storage.Interface { return s.Interface }

// UpdatePrefixTransformer implements suite.InterfaceWithPrefixTransformer.
func (s *store) UpdatePrefixTransformer(modify suite.PrefixTransformerModifier) (undo func()) {
	return s.transformer.replace(modify(newPrefixTransformer()))
}

// UpdateTransformer implements suite.InterfaceWithTransformerOverride.
func (s *store) UpdateTransformer(modify suite.TransformerModifier) (undo func()) {
	return s.transformer.replace(modify(*s.transformer.current.Load()))
}

// checkKey is a suite.KeyValidation.
func (s *store) checkKey(ctx context.Context, t *testing.T, key string) {
	must.Equal(t, len(must.In(t).Get(s.client.Get(ctx, key)).Kvs), 1)
}

// increaseRevision is a suite.IncreaseRVFunc.
func (s *store) increaseRevision(ctx context.Context, t *testing.T) int64 {
	return must.In(t).Get(s.client.Put(ctx, "unrelated", "")).Header.Revision
}

// compact is a suite.Compaction. It returns when the storage layer has seen the compaction through its watch.
func (s *store) compact(ctx context.Context, t *testing.T, resourceVersion string) {
	revision := must.In(t).Get(strconv.ParseInt(resourceVersion, 10, 64))
	var err error
	s.compactions, _, _, err = etcd3.Compact(ctx, s.client, s.compactions, revision)
	must.OK(t, err)
	waittest.Until(t, "the event of the compaction", func() bool { return s.CompactRevision() == revision })
}

// podKeys is a storage.KeysFunc.
func (s *store) podKeys(ctx context.Context) (keys []string, _ error) {
	response, err := s.client.Get(ctx, "/pods/", clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return nil, err
	}
	for _, kv := range response.Kvs {
		keys = append(keys, string(kv.Key))
	}
	return keys, nil
}

// codec encodes the suite's pods, and fails to decode them on request.
type codec struct {
	runtime.Codec
	failing atomic.Bool
}

func newCodec(t *testing.T) *codec {
	scheme := runtime.NewScheme()
	must.OK(t, example.AddToScheme(scheme))
	must.OK(t, examplev1.AddToScheme(scheme))
	return &codec{Codec: serializer.NewCodecFactory(scheme).LegacyCodec(examplev1.SchemeGroupVersion)}
}

func (c *codec) Decode(data []byte, defaults *schema.GroupVersionKind, into runtime.Object) (runtime.Object, *schema.GroupVersionKind, error) {
	if c.failing.Load() {
		return nil, nil, errDamaged
	}
	return c.Codec.Decode(data, defaults, into)
}

// transformer lets the suite replace the transformer of a running store, or make its reads fail.
type transformer struct {
	current atomic.Pointer[value.Transformer]
	failing atomic.Bool
}

func newPrefixTransformer() *suite.PrefixTransformer {
	return suite.NewPrefixTransformer([]byte("stored:"), false)
}

func (tr *transformer) replace(next value.Transformer) (undo func()) {
	previous := tr.current.Swap(&next)
	return func() { tr.current.Store(previous) }
}

func (tr *transformer) TransformFromStorage(ctx context.Context, data []byte, about value.Context) ([]byte, bool, error) {
	if tr.failing.Load() {
		return nil, false, errDamaged
	}
	return (*tr.current.Load()).TransformFromStorage(ctx, data, about)
}

func (tr *transformer) TransformToStorage(ctx context.Context, data []byte, about value.Context) ([]byte, error) {
	return (*tr.current.Load()).TransformToStorage(ctx, data, about)
}

// corruptObjectError returns an error of the private type by which the storage layer recognizes a damaged object.
func corruptObjectError(ctx context.Context) error {
	damaged := &transformer{}
	damaged.failing.Store(true)
	_, _, err := etcd3.WithCorruptObjErrorHandlingTransformer(damaged).TransformFromStorage(ctx, nil, nil)
	return err
}
