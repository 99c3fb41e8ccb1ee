package segments

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/backups/encryption"
	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

var update = flag.Bool("update", false, "write testdata/vN for the current format, if it is missing")

// The key of the tests and of testdata.
var (
	identity   = must.OrPanic(encryption.ReadIdentities([]string{"testdata/test.key"}))
	recipients = encryption.Recipients{identity[0].(*age.X25519Identity).Recipient()}
)

func options(to encryption.Recipients) Options {
	return Options{Recipients: to, Every: 10 * time.Second, Log: slog.New(slog.DiscardHandler)}
}

// mark is a page without changes, at the second that equals its revision.
func mark(revision int64) *kvpb.BackupPage {
	return &kvpb.BackupPage{Revision: revision, TimeMillis: revision * 1000, ClusterId: 1 << 63, ClusterUid: "uid", Term: 2, NextEntry: 1, LeasesJournaled: true}
}

func put(revision int64) *kvpb.BackupPage {
	p := mark(revision)
	p.Events = []*kvpb.Event{{Type: kvpb.Event_PUT, Last: true, Kv: &kvpb.KeyValue{Key: []byte("plaintext"), ModRevision: revision, TimeNanos: revision * 1e9}}}
	return p
}

// addChain writes a base, and a segment for each revision up to the last.
func addChain(t testing.TB, w *Writer, base, last int64) error {
	b, err := w.NewBase()
	if err != nil {
		return err
	}
	defer b.Abandon()
	must.OK(t, b.AddEncoded(must.In(t).Get(proto.Marshal(mark(base)))))
	err = b.Finish()
	for revision := base + 1; revision <= last && err == nil; revision++ {
		must.OK(t, w.Append(put(revision)))
		err = w.Flush()
	}
	return err
}

// twoChains writes the revisions 10 to 13 as segments 1 to 4, and 20 to 23 as segments 5 to 8.
func twoChains(t *testing.T, to encryption.Recipients) objstore.Dir {
	dir := objstore.Dir(t.TempDir())
	w := must.In(t).Get(OpenWriter(t.Context(), dir, options(to)))
	must.OK(t, errors.Join(addChain(t, w, 10, 13), addChain(t, w, 20, 23), w.Close()))
	return dir
}

func scan(t testing.TB, s objstore.Store) (*Catalog, error) {
	c := NewCatalog(s, must.In(t).Get(s.List(context.Background())))
	return c, c.ScanAll(context.Background())
}

// restore returns the revisions of the pages, or the error.
func restore(t testing.TB, s objstore.Store, until backup.Until) string {
	c := NewCatalog(s, must.In(t).Get(s.List(context.Background())))
	chain, err := c.Find(context.Background(), until)
	if err != nil {
		return err.Error()
	}
	pages, err := c.Pages(context.Background(), chain, identity, until)
	if err != nil {
		return err.Error()
	}
	defer pages.Close()
	for revisions := []int64{}; ; {
		p, err := pages.Next()
		if errors.Is(err, io.EOF) {
			return fmt.Sprint(revisions)
		} else if err != nil {
			return err.Error()
		}
		revisions = append(revisions, p.Revision)
	}
}

func ranges(t testing.TB, s objstore.Store) string {
	var all []string
	for _, chain := range must.In(t).Get(scan(t, s)).Chains {
		from, to := chain.Range()
		all = append(all, fmt.Sprintf("%d-%d", from.Revision, to.Revision))
		if chain.Damage != nil {
			all = append(all, "damaged")
		}
	}
	return strings.Join(all, " ")
}

// prune is Prune, and waits for its end.
func prune(w *Writer, keep int) int {
	defer w.removing.Wait()
	return w.Prune(keep)
}

func baseOf(t testing.TB, dir objstore.Dir, number int64) string {
	return must.In(t).Get(filepath.Glob(dir.Path(fmt.Sprintf("%020d-*", number))))[0]
}

func TestEveryFormatStaysReadable(t *testing.T) {
	if current := fmt.Sprint("testdata/v", formatVersion); *update {
		must.OK(t, os.CopyFS(current, os.DirFS(string(twoChains(t, recipients)))))
	}
	for version := 1; version <= formatVersion; version++ {
		dir := objstore.Dir(t.TempDir())
		must.OK(t, os.CopyFS(string(dir), os.DirFS(fmt.Sprint("testdata/v", version))))
		w := must.In(t).Get(OpenWriter(t.Context(), dir, options(recipients)))
		if !proto.Equal(w.Last(), mark(23)) || w.NeedsBase() {
			t.Errorf("version %d resumes at %v", version, w.Last())
		}
		must.OK(t, errors.Join(w.Append(put(24)), w.Close()))
		for until, want := range map[backup.Until]string{
			{}:                       "[20 21 22 23 24]",
			{Revision: 12}:           "[10 11 12]",
			{Revision: 20}:           "[20]",
			{Time: time.Unix(13, 0)}: "[10 11 12 13]",
			{Revision: 15}:           "ends before that point",
			{Revision: 9}:            "begins after that point",

			{Time: time.Unix(24, 9e8)}:                             "ends before that point",
			{Time: time.Unix(24, 9e8), Earliest: time.Unix(24, 0)}: "[20 21 22 23 24]",
		} {
			if got := restore(t, dir, until); !strings.Contains(got, want) {
				t.Errorf("version %d until %v: %s, want %s", version, until, got, want)
			}
		}
		for _, o := range must.In(t).Get(dir.List(t.Context())) {
			if bytes.Contains(must.In(t).Get(os.ReadFile(dir.Path(o.Name))), []byte("plaintext")) {
				t.Errorf("%s contains plaintext", o.Name)
			}
		}
	}
}

func TestDamage(t *testing.T) {
	other := twoChains(t, recipients)
	segment := func(dir objstore.Dir, number int64) string { return dir.Path(segmentName(number)) }
	replace := func(path, with string) { must.OK(t, os.WriteFile(path, must.In(t).Get(os.ReadFile(with)), 0o600)) }
	shorten := func(path string) { must.OK(t, os.Truncate(path, must.In(t).Get(os.Stat(path)).Size()-1)) }
	for name, c := range map[string]struct {
		damage       func(objstore.Dir)
		want, listed string
		intactUntil  int64
	}{
		"missing segment":        {func(d objstore.Dir) { os.Remove(segment(d, 7)) }, "07.segment: the backup is corrupt: the segment is missing", "10-13 20-21 damaged", 21},
		"missing first segment":  {func(d objstore.Dir) { os.Remove(segment(d, 5)) }, "the segment is missing", "10-13 0-0 damaged", 13},
		"missing base":           {func(d objstore.Dir) { os.Remove(baseOf(t, d, 5)) }, "the base is missing", "10-13 0-0 damaged", 13},
		"truncated base":         {func(d objstore.Dir) { shorten(baseOf(t, d, 5)) }, "the base is truncated", "10-13 0-0 damaged", 13},
		"truncated segment":      {func(d objstore.Dir) { shorten(segment(d, 7)) }, "it is truncated", "10-13 20-23", 21},
		"truncated last segment": {func(d objstore.Dir) { shorten(segment(d, 8)) }, "is truncated", "10-13 20-22 damaged", 22},
		"empty last segment":     {func(d objstore.Dir) { os.Truncate(segment(d, 8), 0) }, "is truncated", "10-13 20-22 damaged", 22},
		"swapped segment":        {func(d objstore.Dir) { replace(segment(d, 7), segment(d, 6)) }, "swapped", "10-13 20-23", 21},
		"foreign segment":        {func(d objstore.Dir) { replace(segment(d, 7), segment(other, 7)) }, "another backup", "10-13 20-23", 21},
		"foreign base":           {func(d objstore.Dir) { replace(baseOf(t, d, 5), baseOf(t, other, 5)) }, "changed or swapped", "10-13 20-23", 13},
	} {
		dir := twoChains(t, recipients)
		c.damage(dir)
		if got := restore(t, dir, backup.Until{}); !strings.Contains(got, c.want) || ranges(t, dir) != c.listed {
			t.Errorf("%s: %s, listed as %s", name, got, ranges(t, dir))
		}
		if got := restore(t, dir, backup.Until{Revision: c.intactUntil}); !strings.HasSuffix(got, fmt.Sprint(c.intactUntil, "]")) {
			t.Errorf("%s, until before it: %s", name, got)
		}
		if got := restore(t, dir, backup.Until{Revision: 23}); got[0] == '[' {
			t.Errorf("%s, until after it: %s", name, got)
		}
		w := must.In(t).Get(OpenWriter(t.Context(), dir, options(recipients)))
		if w.NeedsBase() != strings.HasSuffix(c.listed, "damaged") {
			t.Errorf("%s: NeedsBase is %v", name, w.NeedsBase())
		}
		must.OK(t, errors.Join(addChain(t, w, 30, 31), w.Close()))
		if got := restore(t, dir, backup.Until{}); got != "[30 31]" {
			t.Errorf("%s, after a new base: %s", name, got)
		}
	}
}

func TestEndOfOlderChainIsMissing(t *testing.T) {
	dir := twoChains(t, nil)
	must.OK(t, os.Remove(dir.Path(segmentName(4))))
	if got := restore(t, dir, backup.Until{Revision: 13}); !strings.Contains(got, "04.segment: the backup is corrupt: the segment is missing") || ranges(t, dir) != "10-12 damaged 20-23" {
		t.Errorf("%s, listed as %s", got, ranges(t, dir))
	}
	if got := restore(t, dir, backup.Until{Revision: 12}) + restore(t, dir, backup.Until{}); got != "[10 11 12][20 21 22 23]" {
		t.Errorf("the other moments: %s", got)
	}
}

func TestBaseIsDeletedWhileWriting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := twoChains(t, nil)
		w := must.In(t).Get(OpenWriter(t.Context(), dir, options(nil)))
		needsBaseAfter := func(revision int64) bool {
			time.Sleep(checkEvery)
			must.OK(t, errors.Join(w.Append(put(revision)), w.Sync()))
			return w.NeedsBase()
		}
		intact := needsBaseAfter(24)
		must.OK(t, os.Remove(baseOf(t, dir, 5)))
		deleted := needsBaseAfter(25)
		must.OK(t, addChain(t, w, 25, 25))
		if replaced := needsBaseAfter(26); intact || !deleted || replaced || restore(t, dir, backup.Until{}) != "[25 26]" {
			t.Errorf("NeedsBase is %v, %v, %v; %s", intact, deleted, replaced, restore(t, dir, backup.Until{}))
		}
		must.OK(t, w.Close())
	})
}

// faulty lets a function decide about every commit and removal.
type faulty struct {
	objstore.Dir
	around func(name string, do func() error) error
}

type faultyUpload struct {
	objstore.Upload
	commit func() error
}

func (u faultyUpload) Commit() error { return u.commit() }

func (f faulty) Create(ctx context.Context, name string) (objstore.Upload, error) {
	u, err := f.Dir.Create(ctx, name)
	return faultyUpload{u, func() error { return f.around(name, u.Commit) }}, err
}

func (f faulty) Remove(ctx context.Context, name string) error {
	return f.around(name, func() error { return f.Dir.Remove(ctx, name) })
}

// Lock lets several writers in, as S3 does.
func (f faulty) Lock(ctx context.Context) (objstore.Lock, error) {
	l, err := f.Dir.Lock(ctx)
	l.Release()
	return l, err
}

// The writer stops at every step of adding a chain and pruning the others.
func TestCrashAtEveryStep(t *testing.T) {
	for steps, crashed := 0, true; crashed; steps++ {
		dir, left := twoChains(t, nil), make(chan struct{}, steps)
		w := must.In(t).Get(OpenWriter(t.Context(), faulty{dir, func(_ string, do func() error) error {
			select {
			case left <- struct{}{}:
				return do()
			default:
				return errors.New("crash")
			}
		}}, options(nil)))
		if addChain(t, w, 30, 31) == nil {
			prune(w, 1)
		}
		crashed = len(left) == steps
		saved := w.Saved().Revision
		if got := restore(t, dir, backup.Until{}); !strings.HasSuffix(got, fmt.Sprint(saved, "]")) || strings.Contains(ranges(t, dir), "damaged") {
			t.Fatalf("after %d steps, revision %d was saved: %s, listed as %s", steps, saved, got, ranges(t, dir))
		}
		must.In(t).Get(dir.Create(t.Context(), newBaseName(99))) // a temporary file
		w = must.In(t).Get(OpenWriter(t.Context(), dir, options(nil)))
		must.OK(t, addChain(t, w, 40, 41))
		prune(w, 1)
		must.OK(t, w.Close())
		if objects := must.In(t).Get(dir.List(t.Context())); len(objects) != 3 || restore(t, dir, backup.Until{}) != "[40 41]" {
			t.Fatalf("after %d steps and a restart: %v", steps, objects)
		}
	}
}

func TestPrune(t *testing.T) {
	dir, log, denied := twoChains(t, nil), &bytes.Buffer{}, false
	o := options(nil)
	o.Log = slog.New(slog.NewTextHandler(log, nil))
	w := must.In(t).Get(OpenWriter(t.Context(), faulty{dir, func(_ string, do func() error) error {
		if denied {
			return fs.ErrPermission
		}
		return do()
	}}, o))
	denied = true
	if prune(w, 1) != 0 || ranges(t, dir) != "10-13 20-23" || !strings.Contains(log.String(), "WARN") {
		t.Errorf("denied: %s\n%s", ranges(t, dir), log)
	}
	denied = false
	must.OK(t, errors.Join(os.Remove(dir.Path(segmentName(7))), os.WriteFile(dir.Path(newBaseName(3)), nil, 0o600), addChain(t, w, 30, 31)))
	if prune(w, 2) != 0 || ranges(t, dir) != "10-13 20-21 damaged 30-31" || len(must.In(t).Get(scan(t, dir)).bases) != 3 {
		t.Errorf("a damaged chain must not count, and an orphan must go: %s, %v", ranges(t, dir), must.In(t).Get(scan(t, dir)).bases)
	}
	must.OK(t, addChain(t, w, 40, 41))
	if prune(w, 2) != 2 || ranges(t, dir) != "30-31 40-41" {
		t.Errorf("keeping 2: %s", ranges(t, dir))
	}
	must.OK(t, errors.Join(os.Remove(baseOf(t, dir, 9)), addChain(t, w, 50, 50)))
	prune(w, 0)
	if must.In(t).Get(scan(t, dir)).segments[0] != 9 {
		t.Error("keeping all has deleted the segments of a lost base")
	}
}

func TestSegmentsAreSavedDuringPruning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, slow := twoChains(t, nil), make(chan struct{})
		w := must.In(t).Get(OpenWriter(t.Context(), faulty{dir, func(name string, do func() error) error {
			if name == segmentName(2) {
				<-slow
			}
			return do()
		}}, options(nil)))
		w.Prune(1)
		must.OK(t, errors.Join(w.Append(put(24)), w.Flush()))
		if ranges(t, dir) != "20-24" {
			t.Errorf("meanwhile: %s", ranges(t, dir))
		}
		close(slow)
		must.OK(t, w.Close())
		if must.In(t).Get(scan(t, dir)).segments[0] != 5 {
			t.Errorf("left: %v", must.In(t).Get(scan(t, dir)).segments)
		}
	})
}

func TestSecondWriter(t *testing.T) {
	dir := twoChains(t, recipients)
	unlocked := faulty{dir, func(_ string, do func() error) error { return do() }}
	paused, second := must.In(t).Get(OpenWriter(t.Context(), unlocked, options(recipients))), must.In(t).Get(OpenWriter(t.Context(), dir, options(recipients)))
	if _, err := OpenWriter(t.Context(), dir, options(recipients)); !errors.Is(err, objstore.ErrLocked) {
		t.Errorf("while it is locked: %v", err)
	}
	must.OK(t, errors.Join(second.Append(put(24)), second.Close()))
	if err := addChain(t, paused, 30, 31); !errors.Is(err, objstore.ErrLocked) || restore(t, dir, backup.Until{}) != "[20 21 22 23 24]" {
		t.Errorf("a writer that has lost its lock: %v; %s", err, restore(t, dir, backup.Until{}))
	}
}

func TestOpenWriterChecks(t *testing.T) {
	dir, foreign := twoChains(t, recipients), objstore.Dir(t.TempDir())
	if _, err := OpenWriter(t.Context(), dir, options(nil)); err == nil || !strings.Contains(err.Error(), "is encrypted") {
		t.Errorf("without recipients: %v", err)
	}
	w := must.In(t).Get(OpenWriter(t.Context(), dir, options(encryption.Recipients{must.In(t).Get(age.GenerateX25519Identity()).Recipient()})))
	if !w.NeedsBase() || w.Append(put(24)) == nil {
		t.Error("other recipients continue the chain")
	}
	must.OK(t, errors.Join(w.Close(), os.WriteFile(foreign.Path("00000000000000000001.base"), nil, 0o600)))
	if _, err := OpenWriter(t.Context(), foreign, options(recipients)); err == nil || !strings.Contains(err.Error(), "empty directory") {
		t.Errorf("among other files: %v", err)
	}
	must.OK(t, os.WriteFile(dir.Path(segmentName(9)), []byte(`{"format":"kvorum-segment","version":2,"number":[]}`+"\n"), 0o600))
	if _, err := OpenWriter(t.Context(), dir, options(recipients)); !errors.Is(err, backup.ErrNewer) {
		t.Errorf("a newer format: %v", err)
	}
}

func TestScheduleAndRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, outage := twoChains(t, recipients), time.Time{}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		w := must.In(t).Get(OpenWriter(ctx, faulty{dir, func(name string, do func() error) error {
			if time.Now().Before(outage) {
				return objstore.ErrRemote
			} else if name == segmentName(10) {
				return errors.Join(do(), objstore.ErrRemote) // the response is lost
			}
			return do()
		}}, options(recipients)))
		// secondsUntilSaved calls Sync every second, as a backup does.
		secondsUntilSaved := func(p *kvpb.BackupPage) time.Duration {
			began := time.Now()
			must.OK(t, w.Append(p))
			for must.OK(t, w.Sync()); !proto.Equal(w.Saved(), w.Last()); must.OK(t, w.Sync()) {
				time.Sleep(time.Second)
			}
			return time.Since(began) / time.Second
		}
		idle := mark(25)
		idle.TimeMillis++
		got := []time.Duration{secondsUntilSaved(put(24)), secondsUntilSaved(put(25)), secondsUntilSaved(idle)}
		outage = time.Now().Add(100 * time.Second)
		got = append(got, secondsUntilSaved(put(26)))
		if fmt.Sprintf("%d", got) != "[0 11 59 100]" {
			t.Errorf("saved after %d seconds", got)
		}
		must.OK(t, w.Append(put(27)))
		cancel()
		if err := w.Close(); err != nil || restore(t, dir, backup.Until{}) != "[20 21 22 23 24 25 25 26 27]" {
			t.Errorf("%v; %s", err, restore(t, dir, backup.Until{}))
		}
	})
}

// A stalled backup must blame the store only if it was waiting for that.
func TestFailureOfUnfinishedUpload(t *testing.T) {
	for _, hangs := range []string{".snapshot", ".segment", "nothing"} {
		ctx, cancel := context.WithCancel(t.Context())
		w := must.In(t).Get(OpenWriter(ctx, faulty{twoChains(t, nil), func(name string, do func() error) error {
			if strings.HasSuffix(name, hangs) {
				cancel()
			}
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return do()
		}}, options(nil)))
		err := addChain(t, w, 30, 30)
		cancel()
		if err == nil {
			err = errors.Join(w.Append(put(31)), w.Flush())
		}
		if !errors.Is(err, context.Canceled) || errors.Is(w.Failure(), objstore.ErrRemote) != (hangs != "nothing") {
			t.Errorf("%s hangs: %v, with the failure %v", hangs, err, w.Failure())
		}
	}
}

func FuzzParseHeader(f *testing.F) {
	for number := int64(1); number <= 2; number++ {
		f.Add(must.In(f).Get(os.ReadFile(filepath.Join("testdata/v1", segmentName(number)))), number)
	}
	f.Fuzz(func(t *testing.T, data []byte, number int64) {
		h, rest, err := parseHeader(bytes.NewReader(data), number)
		if err != nil {
			if !errors.Is(err, backup.ErrDamaged) && !errors.Is(err, backup.ErrNewer) {
				t.Fatal(err)
			}
		} else if !IsName(h.Base) || h.Number != number || !bytes.Equal(append(h.line, must.In(t).Get(io.ReadAll(rest))...), data) {
			t.Fatalf("%+v", h)
		}
	})
}
