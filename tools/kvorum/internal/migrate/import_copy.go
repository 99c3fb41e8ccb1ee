package migrate

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

const (
	// importWriters is the number of goroutines that write entries concurrently, and importWriterQueue is how many entries may wait
	// for each of them.
	importWriters     = 64
	importWriterQueue = 4
	// importAttemptsMax bounds how often an entry is written to a key that others keep changing.
	importAttemptsMax = 10
)

// importJob is one entry to write.
type importJob struct {
	state    *keyState
	revision uint64 // the entry's revision in the source; 0 for the delete of a key that the source no longer has
	note     string
	request  *kvpb.BucketWriteRequest
	entry    *importedEntry // nil if revision is 0
}

// importer writes entries to Kvorum with several goroutines. All entries of a key go to the same goroutine.
type importer struct {
	*importTarget
	queues                   [importWriters]chan importJob
	seed                     maphash.Seed
	copied, present, deleted atomic.Int64

	mu   sync.Mutex
	lost Losses
}

func (t *importTarget) copy(ctx context.Context, src *ImportSource, o ImportOptions) (ImportResult, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	c := &importer{importTarget: t, seed: maphash.MakeSeed()}
	var running sync.WaitGroup
	for i := range c.queues {
		c.queues[i] = make(chan importJob, importWriterQueue)
		running.Go(func() {
			for j := range c.queues[i] {
				if err := c.write(ctx, j); err != nil {
					fail(fmt.Errorf("writing %q: %w", j.request.Key, err))
					return
				}
			}
		})
	}
	r := ImportResult{Bucket: t.bucket}
	if err := c.dispatch(ctx, src, o, &r.SourceRevision); err != nil {
		fail(err)
	}
	for _, queue := range c.queues {
		close(queue)
	}
	running.Wait()
	for _, line := range c.lost.Warnings() {
		o.Warn(line)
	}
	r.Copied, r.Present, r.Deleted = c.copied.Load(), c.present.Load(), c.deleted.Load()
	for _, k := range t.keys {
		if k.kept {
			r.Kept++
		} else if k.skipped {
			r.Skipped++
		}
	}
	return r, context.Cause(ctx)
}

// dispatch queues the deletes of the keys that have vanished from the source, and then all entries of the source.
func (c *importer) dispatch(ctx context.Context, src *ImportSource, o ImportOptions, newest *uint64) error {
	for key, k := range c.keys {
		if !k.vanished {
			continue
		}
		note := (&importedEntry{revision: k.through, time: src.now()}).note(c.origin)
		if err := c.queue(ctx, importJob{state: k, note: note, request: &kvpb.BucketWriteRequest{Key: []byte(key), Operation: kvpb.BucketWriteRequest_DELETE}}); err != nil {
			return err
		}
	}
	var read uint64
	return src.scan(ctx, o.UntilIdle, func(e *importedEntry, pending uint64) error {
		read, *newest = read+1, e.revision
		o.Progress(false, read, pending)
		key, err := e.key(c.bucket)
		if err != nil {
			return err
		}
		req := &kvpb.BucketWriteRequest{Key: key, Operation: e.operation()}
		if req.Operation == kvpb.BucketWriteRequest_PUT {
			req.Value = e.value
		}
		if req.TtlMillis, err = e.ttlMillis(c.settings, src.now()); err != nil {
			return fmt.Errorf("%q cannot be imported: %w", key, err)
		}
		k := c.keys[string(key)]
		if k == nil {
			k = &keyState{}
			c.keys[string(key)] = k
		}
		return c.queue(ctx, importJob{k, e.revision, e.note(c.origin), req, e})
	})
}

func (c *importer) queue(ctx context.Context, j importJob) error {
	select {
	case c.queues[maphash.Bytes(c.seed, j.request.Key)%importWriters] <- j:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (c *importer) write(ctx context.Context, j importJob) error {
	k := j.state
	for range importAttemptsMax {
		switch {
		case k.kept:
			return nil
		case j.revision != 0 && j.revision <= k.through:
			c.present.Add(1)
			return nil
		case k.protected:
			k.skipped = true
			return nil
		}
		var resp kvpb.BucketWriteResponse
		j.request.ExpectedRevision = new(k.revision)
		err := c.c.Call(client.WithNote(ctx, j.note), api.SubjectBucketWrite, j.request, &resp)
		switch {
		case err == nil && j.revision == 0:
			k.revision = resp.Revision
			c.deleted.Add(1)
			return nil
		case err == nil:
			k.revision = resp.Revision
			c.copied.Add(1)
			c.mu.Lock()
			c.countLosses(&c.lost, j.request.Key, j.entry)
			c.mu.Unlock()
			return nil
		case !errors.Is(err, client.ErrCompareFailed):
			return err
		}
		if err := c.refresh(ctx, j); err != nil {
			return err
		}
	}
	return errors.New("another client keeps changing it")
}

// refresh reads a key that has changed during the import: it expired, or somebody wrote it.
func (c *importer) refresh(ctx context.Context, j importJob) error {
	var now kvpb.BucketGetResponse
	if err := c.c.Call(ctx, api.SubjectBucketGet, &kvpb.BucketGetRequest{Bucket: c.bucket, Key: j.request.Key}, &now); err != nil {
		return err
	}
	k := j.state
	*k = c.stateOf(now.Entry.GetEvent())
	if k.foreign && c.policy == Fail {
		return fmt.Errorf("%w: the key was written in Kvorum during the import", ErrConflict)
	}
	k.kept = k.foreign && c.policy == Keep
	return nil
}
