package migrate

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/protocol/natskv/keymap"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// These limits bound the entries that JetStream has not acknowledged yet. All of those entries must be transferred within the
// timeout.
const (
	exportPageEntries = 256
	exportPageBytes   = 512 << 10
)

// shortLine is a length of NATS protocol line that every server accepts, because the CONNECT line is at least as long.
const shortLine = 128

// export is the copy of one bucket.
type export struct {
	ExportResult
	c      *client.Client
	js     jetstream.JetStream
	config jsapi.StreamConfig
	// lifetimes has the keys whose expiry differs from the bucket's TTL. Their history is not copied, because JetStream would
	// show an older entry once the last entry has expired.
	lifetimes   map[string]lifetime
	permanent   map[int64]bool // the revisions of current values that were put with Nats-TTL: never
	timeout     time.Duration
	longestLine int // the longest protocol line that the target has accepted
}

// lifetime says how the last entry of a key is copied.
type lifetime struct {
	last api.Position
	ttl  string // the value of the header Nats-TTL; if it is empty, the key is skipped
}

// findLifetimes fills e.lifetimes and e.permanent. It also proves that the user may read the whole bucket, before the target is
// changed.
func (e *export) findLifetimes(ctx context.Context, skipTTL bool) error {
	e.lifetimes, e.permanent = map[string]lifetime{}, map[int64]bool{}
	if err := e.findPermanent(ctx); err != nil {
		return fmt.Errorf("reading it in Kvorum: %w", err)
	}
	ask := &kvpb.BucketEntriesRequest{Bucket: e.Bucket, Revision: e.Revision, LastOnly: true, KeysOnly: true}
	return eachPage(ctx, e.c, ask, func(entries []*kvpb.BucketEntry) error {
		for _, entry := range entries {
			kv, own := entry.Event.Kv, lifetime{last: positionOf(entry.Event)}
			switch ttl := time.Duration(kv.TtlMillis) * time.Millisecond; {
			case entry.Event.Type != kvpb.Event_PUT, kv.Lease == 0 && ttl == e.config.MaxAge:
				continue
			case kv.Lease == 0 && ttl > 0 && !e.config.AllowMsgTTL && !skipTTL:
				return fmt.Errorf("the copy would lack %q, which has its own TTL: add --skip-ephemeral to leave out such keys, or %s", kv.Key, e.allowTTLs())
			case kv.Lease != 0, ttl > 0 && !e.config.AllowMsgTTL:
				e.Skipped++
				e.Lost.Add("keys with a lease, or with a TTL that the bucket does not allow, were skipped", 1, kv.Key)
			case ttl > 0:
				own.ttl = max(ttl, time.Second).String() // JetStream's minimum
				e.Lost.If(ttl < time.Second || (e.config.MaxAge > 0 && ttl > e.config.MaxAge), "keys whose TTL was raised to a second or is cut to the bucket's", kv.Key)
			case e.config.AllowMsgTTL:
				own.ttl = "never"
			default:
				return fmt.Errorf("%q has no TTL, and would expire with the bucket's in the copy: delete such keys, or %s", kv.Key, e.allowTTLs())
			}
			e.lifetimes[string(kv.Key)] = own
		}
		return nil
	})
}

// allowTTLs says how to let the keys of the bucket have their own TTL in JetStream.
func (e *export) allowTTLs() string {
	return fmt.Sprintf("first allow TTLs per key in Kvorum, with nats kv edit %s --marker-ttl 1m", e.Bucket)
}

// findPermanent records the values that were put with "Nats-TTL: never" in a bucket without a TTL. The entries of such a bucket
// do not show that setting, which matters if the bucket gets a TTL later.
func (e *export) findPermanent(ctx context.Context) error {
	if e.config.MaxAge > 0 || !e.config.AllowMsgTTL {
		return nil
	}
	key := []byte(api.BucketPrefix(e.Bucket))
	end := keyspace.PrefixEnd(key)
	for {
		var page kvpb.RangeResponse
		ask := &kvpb.RangeRequest{Key: key, RangeEnd: end, Revision: e.Revision, KeysOnly: true, Limit: exportPageEntries}
		if err := e.c.Call(ctx, api.SubjectRange, ask, &page); err != nil {
			return err
		}
		for _, kv := range page.Kvs {
			if kv.OwnTtlMillis < 0 {
				e.permanent[kv.ModRevision] = true
			}
		}
		if !page.More || len(page.Kvs) == 0 {
			return nil
		}
		key = []byte(string(page.Kvs[len(page.Kvs)-1].Key) + "\x00")
	}
}

// copy publishes the entries in order. It checks that each entry gets the next sequence number, so a lost or reordered entry is
// detected.
func (e *export) copy(ctx context.Context) error {
	ask := &kvpb.BucketEntriesRequest{Bucket: e.Bucket, Revision: e.Revision, Limit: exportPageEntries, MaxBytes: exportPageBytes}
	return eachPage(ctx, e.c, ask, func(entries []*kvpb.BucketEntry) error {
		var sent []jetstream.PubAckFuture
		for _, entry := range entries {
			m := e.message(entry.Event)
			if m == nil {
				continue
			}
			f, err := e.js.PublishMsgAsync(m, jetstream.WithRetryAttempts(0))
			if err == nil {
				err = e.checkLine(m)
			}
			if err != nil {
				return fmt.Errorf("writing %.200s: %w", m.Subject, err)
			}
			sent = append(sent, f)
		}
		for _, f := range sent {
			if err := e.await(ctx, f); err != nil {
				return fmt.Errorf("writing %s: %w", f.Msg().Subject, err)
			}
		}
		return nil
	})
}

// checkLine waits until the target has read a message whose protocol line is the longest so far. A server does not announce its
// max_control_line, and closes the connection if a line exceeds it.
func (e *export) checkLine(m *nats.Msg) error {
	line := len(m.Subject) + len(strconv.Itoa(m.Size()-len(m.Subject)-len(m.Reply)))
	if len(m.Header) > 0 {
		line += len(" 99") // the size of the headers
	}
	if line <= max(e.longestLine, shortLine) {
		return nil
	}
	e.longestLine = line
	if err := e.js.Conn().FlushTimeout(e.timeout); err != nil {
		return fmt.Errorf("the target did not accept its subject of %d bytes: shorten the key, or raise the target's max_control_line: %w", len(m.Subject), err)
	}
	return nil
}

func (e *export) await(ctx context.Context, f jetstream.PubAckFuture) error {
	select {
	case ack := <-f.Ok():
		if e.Copied++; ack.Sequence != uint64(e.Revision+e.Copied) {
			return fmt.Errorf("it got revision %d instead of %d: does another client write to the target?", ack.Sequence, e.Revision+e.Copied)
		}
		return nil
	case err := <-f.Err():
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// message converts an event into a JetStream message. It returns nil for an entry that is not copied.
func (e *export) message(event *kvpb.Event) *nats.Msg {
	m := nats.NewMsg(keymap.Subject(e.Bucket, event.Kv.Key))
	if own, ok := e.lifetimes[string(event.Kv.Key)]; ok {
		if own.ttl == "" || own.last != positionOf(event) {
			e.Lost.If(own.ttl != "", "earlier entries of keys with their own TTL that were omitted", event.Kv.Key)
			return nil
		}
		m.Header.Set(jetstream.MsgTTLHeader, own.ttl)
	} else if e.permanent[event.Kv.ModRevision] {
		m.Header.Set(jetstream.MsgTTLHeader, "never")
	}
	e.countLosses(event)
	switch {
	case event.Type == kvpb.Event_PUT:
		m.Data = event.Kv.Value
	case (event.Purged || event.Expired) && e.config.AllowRollup:
		m.Header.Set("KV-Operation", "PURGE")
		m.Header.Set(jetstream.MsgRollup, jetstream.MsgRollupSubject)
	default:
		m.Header.Set("KV-Operation", "DEL")
	}
	return m
}

// checkUnchanged fails if the bucket was written to during the export, because the copy lacks that write. Expiries do not count,
// because the copied keys expire too.
func (e *export) checkUnchanged(ctx context.Context, id uint64) error {
	errChanged := errors.New("it was written to during the export: stop its writers")
	var now kvpb.BucketResponse
	if err := e.c.Call(ctx, api.SubjectBucketInfo, &kvpb.BucketInfoRequest{Name: e.Bucket}, &now); err != nil {
		return err
	}
	if now.Bucket.GetId() != id {
		return errChanged
	}
	ask := &kvpb.BucketEntriesRequest{Bucket: e.Bucket, KeysOnly: true, After: &kvpb.Position{Revision: e.Revision}}
	return eachPage(ctx, e.c, ask, func(entries []*kvpb.BucketEntry) error {
		for _, entry := range entries {
			if entry.Event.Kv.ModRevision > e.Revision && !entry.Event.Expired {
				return errChanged
			}
		}
		return nil
	})
}

func positionOf(e *kvpb.Event) api.Position {
	return api.Position{Revision: e.Kv.ModRevision, Sub: e.Sub}
}

// eachPage visits the pages of entries, all as of one revision.
func eachPage(ctx context.Context, c *client.Client, ask *kvpb.BucketEntriesRequest, visit func([]*kvpb.BucketEntry) error) error {
	for {
		var page kvpb.BucketEntriesResponse
		if err := c.Call(ctx, api.SubjectBucketEntries, ask, &page); err != nil {
			return fmt.Errorf("reading it in Kvorum: %w", err)
		}
		if err := visit(page.Entries); err != nil || !page.More {
			return err
		}
		if n := len(page.Entries); n > 0 {
			last := positionOf(page.Entries[n-1].Event)
			ask.Revision, ask.After = page.Revision, &kvpb.Position{Revision: last.Revision, Sub: last.Sub}
		}
	}
}
