package migrate

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// conflictsShown bounds the keys in an error.
const conflictsShown = 10

// importTarget is the bucket in Kvorum.
type importTarget struct {
	c        *client.Client
	bucket   string
	origin   string
	policy   ConflictPolicy
	settings *kvpb.BucketSettings
	exists   bool
	id       uint64 // of the bucket, once it exists
	keys     map[string]*keyState

	includeEphemeral bool
}

// keyState is what the import knows of a key in Kvorum. While entries are copied, only the goroutine that writes the key may use
// it.
type keyState struct {
	revision  int64             // the revision that the next write expects
	through   uint64            // the source's entries up to this revision need no copy
	digest    [sha256.Size]byte // the hash of the value; zero for a delete marker
	foreign   bool              // the key's last entry was not imported from this source
	expiry    time.Time         // when the key's entry expires at the source; zero for never
	kept      bool              // the key has a conflict, and the policy keeps Kvorum's state
	protected bool              // another client wrote the key with a lease or TTL, so the import must not write it
	skipped   bool              // an entry was not written because the key is protected
	vanished  bool              // the key was imported, and the source has no entry for it now

	sourceRevision uint64 // the revision of the source's last entry for the key, during compare
	equal          bool   // the source's last entry has the same value as the key in Kvorum, or both are delete markers
}

// stateOf describes a key by its last entry, which may be nil.
func (t *importTarget) stateOf(e *kvpb.Event) keyState {
	kv := e.GetKv()
	if e == nil || (e.Expired && t.settings.GetExpiryMarkerMillis() == 0) {
		return keyState{}
	}
	through, started := importedAs(kv.Note, t.origin)
	k := keyState{revision: kv.ModRevision, through: through}
	if t.settings.GetExpiryMarkerMillis() != 0 { // the copy was written with only the remaining time to live
		started = time.Unix(0, kv.TimeNanos).Add(-time.Second) // that time was raised to at least a second
	}
	if kv.TtlMillis != 0 {
		k.expiry = started.Add(time.Duration(kv.TtlMillis) * time.Millisecond)
	}
	k.foreign = k.through == 0 && !e.Expired
	if e.Type == kvpb.Event_PUT {
		k.digest = sha256.Sum256(kv.Value)
		k.protected = k.foreign && (kv.Lease != 0 || kv.TtlMillis != 0) && !t.includeEphemeral
	}
	return k
}

// needs reports whether the entry must be copied regardless of the conflict policy.
func (k *keyState) needs(e *importedEntry) bool { return !k.foreign && e.revision > k.through }

func (k *keyState) live() bool { return k.digest != [sha256.Size]byte{} }

// survey reads the bucket's settings and the last entry of each key, without changing anything.
func (t *importTarget) survey(ctx context.Context, wanted *kvpb.BucketSettings, sourceCreated time.Time, warn func(string)) error {
	var info kvpb.BucketResponse
	err := t.c.Call(ctx, api.SubjectBucketInfo, &kvpb.BucketInfoRequest{Name: t.bucket}, &info)
	t.settings, t.exists = wanted, err == nil
	if t.exists {
		t.settings, t.id = info.Bucket.GetSettings(), info.Bucket.GetId()
		if info.Bucket.GetCreatedNanos() == sourceCreated.UnixNano() {
			warn("the source is this Kvorum cluster, or one with the same backup: check its URL and domain")
		}
	} else if !errors.Is(err, client.ErrNotFound) {
		return err
	}
	if have := t.settings; have.GetTtlMillis() != wanted.TtlMillis || have.GetHistory() < wanted.History {
		return fmt.Errorf("it exists with a history of %d and a TTL of %d ms, but the source has %d and %d ms: change or delete it first",
			have.GetHistory(), have.GetTtlMillis(), wanted.History, wanted.TtlMillis)
	}
	if t.exists {
		return t.readEntries(ctx)
	}
	return t.readKeys(ctx)
}

func (t *importTarget) readEntries(ctx context.Context) error {
	req := &kvpb.BucketEntriesRequest{Bucket: t.bucket, LastOnly: true}
	for {
		var page kvpb.BucketEntriesResponse
		if err := t.c.Call(ctx, api.SubjectBucketEntries, req, &page); err != nil {
			return err
		}
		for _, entry := range page.Entries {
			e := entry.Event
			t.keys[string(e.Kv.Key)] = new(t.stateOf(e))
			req.Revision, req.After = page.Revision, &kvpb.Position{Revision: e.Kv.ModRevision, Sub: e.Sub}
		}
		if !page.More {
			return nil
		}
	}
}

// readKeys reads the existing keys under the prefix of a bucket that does not exist yet. The new bucket will contain them.
func (t *importTarget) readKeys(ctx context.Context) error {
	req := &kvpb.RangeRequest{Key: []byte(api.BucketPrefix(t.bucket)), RangeEnd: []byte("/" + t.bucket + "0")}
	for {
		var page kvpb.RangeResponse
		if err := t.c.Call(ctx, api.SubjectRange, req, &page); err != nil {
			return err
		}
		for _, kv := range page.Kvs {
			t.keys[string(kv.Key)] = new(t.stateOf(&kvpb.Event{Kv: kv}))
			req.Key = append(slices.Clip(kv.Key), 0)
		}
		if !page.More {
			return nil
		}
	}
}

// compare reads the source once, checks its entries, and applies the policy to the keys that Kvorum has already.
func (t *importTarget) compare(ctx context.Context, src *ImportSource, o ImportOptions) error {
	var read, refused uint64
	var refusal error // the error of the first entry that cannot be imported
	err := src.scan(ctx, 0, func(e *importedEntry, pending uint64) error {
		read++
		o.Progress(true, read, pending)
		key, err := e.key(t.bucket)
		if k := t.keys[string(key)]; k != nil {
			k.sourceRevision, k.equal = e.revision, !k.live()
			if e.operation() == kvpb.BucketWriteRequest_PUT {
				k.equal = k.digest == sha256.Sum256(e.value)
			}
		}
		if err == nil && (t.keys[string(key)] == nil || t.keys[string(key)].needs(e)) {
			if err = t.check(key, e); err != nil {
				err = fmt.Errorf("%.200q: %w", key, err)
			}
		}
		if err != nil {
			refused, refusal = refused+1, cmp.Or(refusal, err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if refusal != nil {
		return fmt.Errorf("nothing was changed. Entries that cannot be imported: %d, such as %w", refused, refusal)
	}
	var conflicts []string
	for key, k := range t.keys {
		if k.resolve(t.policy, src.now()) && t.policy == Fail {
			conflicts = append(conflicts, strconv.Quote(key))
		}
	}
	if conflicts == nil {
		return nil
	}
	slices.Sort(conflicts)
	return fmt.Errorf("%w: nothing was changed. Keys that were written in Kvorum or removed from the source (%d): %s",
		ErrConflict, len(conflicts), strings.Join(conflicts[:min(len(conflicts), conflictsShown)], ", "))
}

// ErrConflict ends an import with the policy Fail.
var ErrConflict = errors.New("the source and Kvorum disagree")

// resolve decides what the copy does with a key, and reports whether that is a conflict.
func (k *keyState) resolve(policy ConflictPolicy, now time.Time) (conflict bool) {
	switch {
	case k.sourceRevision == 0 && !k.expiry.IsZero() && !now.Before(k.expiry):
		k.vanished = !k.foreign && k.live() && policy != Keep // the copy has outlived the original
	case k.sourceRevision == 0:
		// The source has no entry for the key. Its delete marker may have been removed, or the source emptied after a migration.
		conflict = !k.foreign && k.live()
		k.vanished = conflict && policy == Overwrite
	case k.foreign && k.equal:
		k.through = k.sourceRevision
	case k.foreign, k.through > k.sourceRevision:
		conflict, k.through = true, 0
	}
	k.kept = conflict && policy == Keep
	return conflict
}

func (t *importTarget) create(ctx context.Context) error {
	if t.exists {
		return nil
	}
	var set kvpb.BucketResponse
	err := t.c.Call(ctx, api.SubjectBucketSet, &kvpb.BucketSetRequest{Name: t.bucket, Settings: t.settings}, &set)
	t.id = set.Bucket.GetId()
	return err
}

// unreplaced fails if the bucket was deleted during the import, even if it was created again, because it then lacks the entries
// that were copied first.
func (t *importTarget) unreplaced(ctx context.Context) error {
	var info kvpb.BucketResponse
	err := t.c.Call(ctx, api.SubjectBucketInfo, &kvpb.BucketInfoRequest{Name: t.bucket}, &info)
	if errors.Is(err, client.ErrNotFound) || (err == nil && info.Bucket.GetId() != t.id) {
		return errors.New("the bucket in Kvorum was deleted during the import: run the import again")
	}
	return err
}
