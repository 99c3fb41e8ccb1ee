package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/protocol/natskv/keymap"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// fetchEntries and fetchBytes bound one fetch. fetchBytes is converted into a number of entries by their average size.
	fetchEntries = 256
	fetchBytes   = 512 << 10
	// pollEvery is the pause after a fetch without entries.
	pollEvery = 100 * time.Millisecond
	// consumerIdle is the idle time after which the source removes the consumer of an import that was killed.
	consumerIdle = 30 * time.Second
)

var errNoJetStream = errors.New("JetStream does not respond at the source: check the domain, and that JetStream is enabled for the account")

// ImportSource is a bucket in JetStream. It is only read.
type ImportSource struct {
	js      jetstream.JetStream
	api     string // the prefix of requests
	bucket  string
	info    *jetstream.StreamInfo
	opened  time.Time
	timeout time.Duration
}

// OpenImportSource finds a bucket in a JetStream domain, which may be empty. The timeout bounds each request,
// and the time for which the source may fail to deliver.
func OpenImportSource(ctx context.Context, nc *nats.Conn, domain, bucket string, timeout time.Duration) (*ImportSource, error) {
	s, err := newImportSource(nc, domain, bucket, timeout)
	if err != nil {
		return nil, err
	}
	s.info, err = s.describe(ctx)
	s.opened = time.Now()
	return s, err
}

func newImportSource(nc *nats.Conn, domain, bucket string, timeout time.Duration) (s *ImportSource, err error) {
	s = &ImportSource{api: jetstream.DefaultAPIPrefix, bucket: bucket, timeout: timeout}
	if domain != "" {
		s.api = "$JS." + domain + ".API."
	}
	s.js, err = jetstream.NewWithAPIPrefix(nc, s.api)
	return s, err
}

func (s *ImportSource) stream() string { return keymap.StreamPrefix + s.bucket }

func (s *ImportSource) describe(ctx context.Context) (*jetstream.StreamInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	stream, err := s.js.Stream(ctx, s.stream())
	switch {
	case errors.Is(err, jetstream.ErrStreamNotFound):
		return nil, fmt.Errorf("the source has no bucket %s", s.bucket)
	case errors.Is(err, nats.ErrNoResponders):
		return nil, errNoJetStream
	case err != nil:
		return nil, s.failure(err)
	}
	return stream.CachedInfo(), nil
}

// failure wraps an error of the source. It prefers a permission violation, which NATS reports asynchronously while the request
// itself times out.
func (s *ImportSource) failure(err error) error {
	switch last := s.js.Conn().LastError(); {
	case errors.Is(last, nats.ErrPermissionViolation):
		err = last
	case !errors.Is(err, context.DeadlineExceeded):
	case s.info == nil: // in a cluster, an account without JetStream may get no answer at all
		return fmt.Errorf("%w (%w)", errNoJetStream, err)
	default:
		err = fmt.Errorf("%w: JetStream may be electing a leader, so try again or raise --timeout", err)
	}
	return fmt.Errorf("reading the source: %w", err)
}

// origin returns the bucket's creation time, which distinguishes it from other buckets with the same name.
func (s *ImportSource) origin() string { return s.info.Created.UTC().Format(time.RFC3339Nano) }

// now returns the current time by the source's clock, or by the local clock if the source has not reported its time.
func (s *ImportSource) now() time.Time {
	if s.info.TimeStamp.IsZero() {
		return time.Now()
	}
	return s.info.TimeStamp.Add(time.Since(s.opened))
}

// changed reports whether the bucket was written to since OpenImportSource.
func (s *ImportSource) changed(ctx context.Context) (bool, error) {
	info, err := s.describe(ctx)
	if err != nil {
		return false, err
	}
	if !info.Created.Equal(s.info.Created) {
		return false, errors.New("the source bucket was deleted and created again during the import")
	}
	return info.State.LastSeq != s.info.State.LastSeq, nil
}

// scan visits the source's entries in order. It ends when it has read all entries and no new entry has arrived for the duration
// idle. It does not stop at the revision that was the newest at the start, because it would then miss keys that are overwritten
// before they are read.
func (s *ImportSource) scan(ctx context.Context, idle time.Duration, visit func(e *importedEntry, pending uint64) error) error {
	r := &sourceReader{ImportSource: s}
	defer r.close()
	for arrived, healthy := time.Now(), time.Now(); ; {
		entries, pending, err := r.fetch(ctx)
		for i, e := range entries {
			if err := visit(e, pending+uint64(len(entries)-1-i)); err != nil {
				return err
			}
		}
		if len(entries) > 0 {
			if idle == 0 && pending == 0 && r.revision >= s.info.State.LastSeq {
				return nil
			}
			arrived, healthy = time.Now(), time.Now()
			continue
		}
		if err == nil {
			err = r.caughtUp(ctx)
		}
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err == nil && time.Since(arrived) >= idle:
			return nil
		case err == nil:
			healthy = time.Now()
		case time.Since(healthy) > s.timeout:
			return s.failure(err)
		default:
			r.close()
		}
		wait.Sleep(ctx, pollEvery)
	}
}

// sourceReader is an ephemeral consumer that is replaced after any failure or lost message.
type sourceReader struct {
	*ImportSource
	consumer  jetstream.Consumer // nil: the next fetch creates one
	delivered uint64             // the number of messages from that consumer
	revision  uint64             // the revision of the last entry that was read
	pending   uint64             // the number of entries after that one, as the consumer has last reported
}

func (r *sourceReader) fetch(ctx context.Context) (entries []*importedEntry, pending uint64, err error) {
	if r.consumer == nil {
		ctx, cancel := context.WithTimeout(ctx, r.timeout)
		defer cancel()
		r.delivered = 0
		if r.consumer, err = r.js.CreateConsumer(ctx, r.stream(), jetstream.ConsumerConfig{
			DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: r.revision + 1,
			AckPolicy: jetstream.AckNonePolicy, InactiveThreshold: consumerIdle, MemoryStorage: true, Replicas: 1,
		}); err != nil {
			return nil, 0, err
		}
		r.pending = r.consumer.CachedInfo().NumPending
	}
	batch, err := r.request()
	if err != nil {
		return nil, 0, err
	}
	for m := range batch.Messages() {
		meta, err := m.Metadata()
		if err != nil || meta.Sequence.Consumer != r.delivered+1 {
			r.close()
			return entries, pending, cmp.Or(err, errors.New("a message was lost"))
		}
		r.delivered, r.revision, pending = meta.Sequence.Consumer, meta.Sequence.Stream, meta.NumPending
		entries = append(entries, &importedEntry{subject: m.Subject(), header: m.Headers(), value: m.Data(), revision: r.revision, time: meta.Timestamp})
	}
	r.pending = pending
	return entries, pending, batch.Error()
}

// request fetches the next entries. FetchNoWait ends after a second without a message, which is too early on a slow link. So
// request uses a waiting fetch for entries that are known to exist.
func (r *sourceReader) request() (jetstream.MessageBatch, error) {
	state := r.info.State
	n := min(max(fetchBytes*(state.Msgs+1)/(state.Bytes+1), 1), fetchEntries)
	if r.pending == 0 {
		return r.consumer.FetchNoWait(int(n))
	}
	return r.consumer.Fetch(int(min(n, r.pending)), jetstream.FetchMaxWait(min(r.timeout, consumerIdle)))
}

// caughtUp fails if there is a further entry. It asks the stream's leader, because the consumer
// may be on a replica that lags.
func (r *sourceReader) caughtUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	request := fmt.Appendf(nil, `{"seq":%d,"next_by_subj":"%s%s.>"}`, r.revision+1, keymap.SubjectPrefix, r.bucket)
	m, err := r.js.Conn().RequestWithContext(ctx, r.api+"STREAM.MSG.GET."+r.stream(), request)
	if err != nil {
		return err
	}
	var reply struct{ Error *jetstream.APIError }
	switch err := json.Unmarshal(m.Data, &reply); {
	case err != nil:
		return err
	case reply.Error == nil:
		return fmt.Errorf("the entries after revision %d are not delivered", r.revision)
	case reply.Error.ErrorCode != jetstream.JSErrCodeMessageNotFound:
		return reply.Error
	}
	return nil
}

func (r *sourceReader) close() {
	if r.consumer == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = r.js.DeleteConsumer(ctx, r.stream(), r.consumer.CachedInfo().Name) // if this fails, the consumer expires
	r.consumer = nil
}
