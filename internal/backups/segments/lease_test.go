package segments

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// bucket is a directory without an exclusive lock, like S3.
type bucket struct{ objstore.Dir }

func (b bucket) Lock(context.Context) (objstore.Lock, error) { return b, nil }
func (bucket) Exclusive() bool                               { return false }
func (bucket) Release()                                      {}

// writeToBucket returns a writer that has saved the revisions 10 and 11.
func writeToBucket(t *testing.T) (bucket, *Writer) {
	b := bucket{objstore.Dir(t.TempDir())}
	w := must.In(t).Get(OpenWriter(t.Context(), b, options(nil)))
	must.OK(t, addChain(t, w, 10, 11))
	return b, w
}

// wantRefused starts another writer at the beginning of a lease, and again after several leases.
func wantRefused(t *testing.T, b bucket) {
	t.Helper()
	for range 2 {
		_, err := OpenWriter(t.Context(), b, options(nil))
		if !errors.Is(err, objstore.ErrLocked) {
			t.Fatalf("the second writer: %v", err)
		}
		time.Sleep(2 * leaseWaitMax)
	}
}

func TestRunningWriterStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, busy := writeToBucket(t)
		refused := make(chan error, 1)
		go func() { refused <- must.Err(OpenWriter(t.Context(), b, options(nil))) }()
		time.Sleep(busy.Every)
		must.OK(t, errors.Join(busy.Append(put(12)), busy.Sync()))
		if err := <-refused; !errors.Is(err, objstore.ErrLocked) {
			t.Errorf("the second writer: %v", err)
		}
	})
}

func TestWaitingWriterTakesOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, old := writeToBucket(t)
		go func() {
			time.Sleep(old.Every)
			must.OK(t, errors.Join(old.Append(put(12)), old.Flush()))
			time.Sleep(closeTimeout / 2)
			must.OK(t, errors.Join(old.Append(put(13)), old.Close()))
		}()
		next, err := OpenWriter(t.Context(), b, options(nil))
		must.OK(t, err)
		must.OK(t, errors.Join(next.Append(put(14)), next.Close()))
		if got := restore(t, b, backup.Until{}); got != "[10 11 12 13 13 14 14]" {
			t.Errorf("restored %s", got)
		}
	})
}

func TestWriterWithALongIntervalStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, o := bucket{objstore.Dir(t.TempDir())}, options(nil)
		o.Every = time.Hour
		must.OK(t, addChain(t, must.In(t).Get(OpenWriter(t.Context(), b, o)), 10, 11))
		wantRefused(t, b)
	})
}

func TestWriterStaysDuringASlowBase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, w := writeToBucket(t)
		base := must.In(t).Get(w.NewBase())
		defer base.Abandon()
		wantRefused(t, b)
		must.OK(t, errors.Join(base.AddEncoded(must.In(t).Get(proto.Marshal(mark(11)))), base.Finish(), addChain(t, w, 20, 21)))
		prune(w, 1)
		if leases := must.In(t).Get(scan(t, b)).leases; len(leases) > 0 || ranges(t, b) != "20-21" {
			t.Errorf("pruning has left %s, and the leases %v", ranges(t, b), leases)
		}
	})
}

func TestExtendedLeaseEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, crashed := writeToBucket(t)
		time.Sleep(2 * leaseWaitMax)
		crashed.stopExtending()
		o, waited := options(nil), time.Duration(0)
		o.Progress = func() { waited += leasePollEvery }
		must.In(t).Get(OpenWriter(t.Context(), b, o))
		if waited == 0 || waited > leaseWaitMax {
			t.Errorf("the successor waited %v", waited)
		}
	})
}

// coldBases is a bucket whose bases cannot be read.
type coldBases struct {
	bucket
	err error
}

func (c coldBases) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	_, isBase := parseName(name)
	if isBase {
		return nil, c.err
	}
	return c.bucket.Open(ctx, name)
}

func TestArchivedBaseStartsANewOne(t *testing.T) {
	for err, want := range map[error]bool{objstore.ErrUnreadable: true, errors.Join(objstore.ErrUnreadable, fs.ErrPermission): false} {
		synctest.Test(t, func(t *testing.T) {
			w := must.In(t).Get(OpenWriter(t.Context(), coldBases{bucket{objstore.Dir(t.TempDir())}, err}, options(nil)))
			must.OK(t, addChain(t, w, 10, 11))
			time.Sleep(checkEvery)
			must.OK(t, errors.Join(w.Append(put(12)), w.Sync()))
			if w.NeedsBase() != want {
				t.Errorf("%v: NeedsBase is %v", err, w.NeedsBase())
			}
		})
	}
}

func TestSuccessorWaitsOnlyAfterACrash(t *testing.T) {
	for stopped, want := range map[bool]time.Duration{true: 0, false: leaseWaitMax} {
		synctest.Test(t, func(t *testing.T) {
			b, first := writeToBucket(t)
			first.stopExtending()
			if stopped {
				must.OK(t, first.Close())
			}
			began := time.Now()
			next := must.In(t).Get(OpenWriter(t.Context(), b, options(nil)))
			waited := time.Since(began)
			must.OK(t, errors.Join(next.Append(put(12)), next.Close()))
			if waited != want || ranges(t, b) != "10-12" {
				t.Errorf("stopped: %v; the successor waited %v, and the backup has %s", stopped, waited, ranges(t, b))
			}
		})
	}
}

// In these cases, the name of the paused writer's next segment is free.
func TestPausedWriterNoticesItsSuccessor(t *testing.T) {
	for name, takeOver := range map[string]func(*testing.T, bucket){
		"pruned": func(t *testing.T, b bucket) {
			next := must.In(t).Get(OpenWriter(t.Context(), b, options(nil)))
			must.OK(t, errors.Join(next.Append(put(12)), addChain(t, next, 20, 21)))
			prune(next, 1)
		},
		"overwritten": func(t *testing.T, b bucket) {
			must.OK(t, os.Remove(b.Path(segmentName(2))))
			next := must.In(t).Get(OpenWriter(t.Context(), b, options(nil)))
			must.OK(t, errors.Join(next.Append(mark(10)), next.Flush()))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, paused := writeToBucket(t)
			paused.stopExtending()
			takeOver(t, b)
			err := errors.Join(paused.Append(put(12)), paused.Flush())
			if !errors.Is(err, objstore.ErrLocked) || !errors.Is(must.Err(os.Stat(b.Path(segmentName(3)))), fs.ErrNotExist) {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

func TestDeletedSegmentStartsANewBase(t *testing.T) {
	b, w := writeToBucket(t)
	must.OK(t, errors.Join(os.Remove(b.Path(segmentName(2))), w.Append(put(12)), w.Flush()))
	lost := w.NeedsBase()
	must.OK(t, addChain(t, w, 12, 13))
	if !lost || w.NeedsBase() || restore(t, b, backup.Until{}) != "[12 13]" {
		t.Errorf("NeedsBase is %v, then %v; %s", lost, w.NeedsBase(), restore(t, b, backup.Until{}))
	}
}

func TestPruneWithinARetentionPeriod(t *testing.T) {
	dir := twoChains(t, nil)
	w := must.In(t).Get(OpenWriter(t.Context(), faulty{dir, func(name string, do func() error) error {
		number, _ := parseName(name)
		if number >= 5 && must.Err(os.Stat(dir.Path(name))) == nil {
			return fs.ErrPermission
		}
		return do()
	}}, options(nil)))
	must.OK(t, addChain(t, w, 30, 31))
	if prune(w, 1) != 1 || ranges(t, dir) != "20-23 30-31" || must.In(t).Get(scan(t, dir)).segments[0] != 5 {
		t.Errorf("left: %s, with the segments %v", ranges(t, dir), must.In(t).Get(scan(t, dir)).segments)
	}
}

func TestPlaintextInAnEncryptedChain(t *testing.T) {
	dir := twoChains(t, recipients)
	w := must.In(t).Get(OpenWriter(t.Context(), dir, options(recipients)))
	w.Recipients = nil
	must.OK(t, errors.Join(w.Append(put(24)), w.Close()))
	if got := restore(t, dir, backup.Until{}); !strings.Contains(got, "not encrypted") {
		t.Errorf("restored %s", got)
	}
}
