package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// ExportTarget is an account in JetStream.
type ExportTarget struct {
	js      jetstream.JetStream
	prefix  string // the subject prefix of JetStream's API
	timeout time.Duration
}

// NewExportTarget returns the account of a connection, in a domain that may be empty. The timeout bounds each request.
func NewExportTarget(nc *nats.Conn, domain string, timeout time.Duration) (*ExportTarget, error) {
	prefix := jetstream.DefaultAPIPrefix
	if domain != "" {
		prefix = "$JS." + domain + ".API."
	}
	t := &ExportTarget{prefix: prefix, timeout: timeout}
	return t, t.use(nc)
}

func (t *ExportTarget) use(nc *nats.Conn) (err error) {
	t.js, err = jetstream.NewWithAPIPrefix(nc, t.prefix, jetstream.WithDefaultTimeout(t.timeout), jetstream.WithPublishAsyncTimeout(t.timeout))
	return err
}

// reconnect opens a new connection if the target server has closed the old one because of a message that it did not accept.
func (t *ExportTarget) reconnect() error {
	old := t.js.Conn()
	if old.IsConnected() {
		return nil
	}
	nc, err := old.Opts.Connect()
	if err != nil {
		return err
	}
	old.Close()
	return t.use(nc)
}

// Close closes the connection.
func (t *ExportTarget) Close() { t.js.Conn().Close() }

// ExportResult counts what an export did.
type ExportResult struct {
	Bucket   string `json:"bucket"`
	Revision int64  `json:"revision"` // the revision of Kvorum that was exported
	Copied   int64  `json:"copied"`   // the number of copied entries
	// Skipped counts the keys with a lease or TTL that the bucket cannot have in JetStream.
	Skipped int64  `json:"skipped"`
	Lost    Losses `json:"-"`
}

// Buckets returns the names of the buckets that the user can see.
func Buckets(ctx context.Context, c *client.Client) (names []string, err error) {
	var list kvpb.BucketListResponse
	err = c.Call(ctx, api.SubjectBucketList, &kvpb.BucketListRequest{NamesOnly: true, Limit: api.MaxBuckets}, &list)
	for _, b := range list.Buckets {
		names = append(names, b.Name)
	}
	return names, err
}

// Run creates the bucket at the target, and copies its entries. After a failure, it deletes the bucket again. Unless
// skipTTL is set, a key with a TTL that the bucket cannot have in JetStream is an error.
func (t *ExportTarget) Run(ctx context.Context, c *client.Client, bucket string, skipTTL bool) (ExportResult, error) {
	ctx = client.OneStore(ctx)
	var info kvpb.BucketResponse
	if err := c.Call(ctx, api.SubjectBucketInfo, &kvpb.BucketInfoRequest{Name: bucket}, &info); err != nil {
		return ExportResult{}, err
	}
	e := &export{c: c, js: t.js, timeout: t.timeout, config: jsapi.InfoOf(info.Bucket).Config, Bucket: bucket, Revision: info.Revision}
	e.countSettings(info.Bucket)
	if err := e.findLifetimes(ctx, skipTTL); err != nil {
		return ExportResult{}, err
	}
	stream, err := t.create(ctx, e.config, info.Bucket.GetCreatedNanos())
	if err != nil {
		return ExportResult{}, t.failure(err)
	}
	// Set the first sequence number with a purge. The setting first_seq would stay in the stream's configuration, which programs
	// that create the bucket at every start do not expect.
	if err = stream.Purge(ctx, jetstream.WithPurgeSequence(uint64(e.Revision)+1)); err == nil {
		err = e.copy(ctx)
	}
	if err == nil {
		err = e.checkUnchanged(ctx, info.Bucket.GetId())
	}
	if err != nil {
		return ExportResult{}, t.discard(ctx, e.config.Name, t.failure(err))
	}
	return e.ExportResult, nil
}

func (t *ExportTarget) create(ctx context.Context, config jsapi.StreamConfig, createdNanos int64) (jetstream.Stream, error) {
	// Check for an existing stream first, because CreateStream also succeeds if one exists with the same settings.
	switch existing, err := t.js.Stream(ctx, config.Name); {
	case err == nil && existing.CachedInfo().Created.UnixNano() == createdNanos: // the stream is the source bucket itself, so deleting it would delete the original
		return nil, errors.New("the target is this Kvorum cluster, or was restored from its backup: give the URL and the domain of JetStream")
	case err == nil:
		return nil, errors.New("the target has a bucket of this name: delete it first")
	case !errors.Is(err, jetstream.ErrStreamNotFound):
		return nil, err
	}
	var converted jetstream.StreamConfig
	text, err := json.Marshal(config)
	if err == nil {
		err = json.Unmarshal(text, &converted)
	}
	if err != nil {
		return nil, err
	}
	stream, err := t.js.CreateStream(ctx, converted)
	if err != nil {
		return nil, fmt.Errorf("creating it at the target: %w", err)
	}
	return stream, nil
}

// discard deletes an incomplete copy, and adds the outcome to the error that has caused that.
func (t *ExportTarget) discard(ctx context.Context, stream string, cause error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), t.timeout)
	defer cancel()
	err := t.reconnect()
	if err == nil {
		err = t.js.DeleteStream(ctx, stream)
	}
	if err != nil {
		return fmt.Errorf("%w. Delete the incomplete bucket at the target; the attempt to do so failed: %w", cause, err)
	}
	return fmt.Errorf("%w. The incomplete bucket at the target was deleted", cause)
}

// failure explains an error of the target. It adds a permission violation, which NATS reports asynchronously while the request
// itself times out.
func (t *ExportTarget) failure(err error) error {
	switch last := t.js.Conn().LastError(); {
	case errors.Is(err, nats.ErrNoResponders):
		return errors.New("JetStream does not respond at the target: check the account and the domain")
	case errors.Is(last, nats.ErrPermissionViolation):
		return fmt.Errorf("%w (%w)", err, last)
	}
	return err
}
