package backups

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"filippo.io/age"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/backups/encryption"
	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/internal/backups/segments"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/s3test"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const continuous = "s3://" + s3test.Bucket + "/" + s3test.Prefix + "continuous"

func pageAt(revision int64) *kvpb.BackupPage {
	return &kvpb.BackupPage{Revision: revision, TimeMillis: revision * 1000}
}

func appendPut(w *segments.Writer, revision int64) error {
	p := pageAt(revision)
	p.Events = []*kvpb.Event{{Type: kvpb.Event_PUT, Last: true, Kv: &kvpb.KeyValue{Key: []byte("k"), ModRevision: revision}}}
	return errors.Join(w.Append(p), w.Flush())
}

// addChain writes a base, and a segment with the next revision.
func addChain(t *testing.T, w *segments.Writer, revision int64) {
	t.Helper()
	b := must.In(t).Get(w.NewBase())
	defer b.Abandon()
	must.OK(t, errors.Join(b.AddEncoded(must.In(t).Get(proto.Marshal(pageAt(revision)))), b.Finish(), appendPut(w, revision+1)))
}

// restoredRevision reads a backup up to a revision, or to its end for 0.
func restoredRevision(t *testing.T, location string, until int64) (revision int64, err error) {
	s, err := Open(t.Context(), location, nil)
	if err != nil {
		return 0, err
	}
	defer s.Close()
	pages, err := s.Pages(backup.Until{Revision: until})
	if err != nil {
		return 0, err
	}
	defer pages.Close()
	for {
		p, err := pages.Next()
		if errors.Is(err, io.EOF) {
			return revision, nil
		} else if err != nil {
			return 0, err
		}
		revision = p.Revision
	}
}

// listed returns the ranges of a backup as text.
func listed(t *testing.T, location string) string {
	s := must.In(t).Get(Open(t.Context(), location, nil))
	defer s.Close()
	var all []string
	for _, r := range must.In(t).Get(s.List()) {
		if r.Unreadable != "" {
			all = append(all, "unreadable")
		} else {
			all = append(all, fmt.Sprintf("%d-%d%s", r.Revision, r.LastRevision, r.Damage))
		}
	}
	return strings.Join(all, " ")
}

func TestEveryProvider(t *testing.T) {
	large := pageAt(7)
	large.Kvs = []*kvpb.KeyValue{{Key: []byte("k"), Value: make([]byte, 1<<20)}}
	rules := s3test.Rules
	if testing.Short() {
		rules = rules[:2]
	}
	for _, rule := range rules {
		t.Run(rule.Name, func(t *testing.T) {
			s3test.Use(t).Enforce(rule)
			single := "s3://" + s3test.Bucket + "/" + s3test.Prefix + "monday.backup"
			f := must.In(t).Get(Create(t.Context(), single, nil))
			defer f.Abandon()
			for range 17 { // more than one part
				must.OK(t, f.Add(large))
			}
			must.OK(t, f.Finish())
			if revision, err := restoredRevision(t, single, 0); revision != 7 || err != nil {
				t.Errorf("the single backup has revision %d: %v", revision, err)
			}
			if err := saveFile(t, single, 8); err == nil || !strings.Contains(err.Error(), "already exists") {
				t.Errorf("saving it again: %v", err)
			}

			var log bytes.Buffer
			o := segments.Options{Every: time.Second, Log: slog.New(slog.NewTextHandler(&log, nil))}
			w := must.In(t).Get(OpenSegments(t.Context(), continuous, o))
			addChain(t, w, 10)
			must.OK(t, w.Close())
			w = must.In(t).Get(OpenSegments(t.Context(), continuous, o))
			must.OK(t, appendPut(w, 12))
			addChain(t, w, 12)
			w.Prune(1)
			must.OK(t, errors.Join(appendPut(w, 14), w.Close()))

			want := "12-14"
			if rule.KeepsObjects {
				want = "10-12 12-14"
			}
			revision, err := restoredRevision(t, continuous, 0)
			if got := listed(t, continuous); got != want || revision != 14 || err != nil {
				t.Errorf("listed %s, want %s; restored revision %d: %v", got, want, revision, err)
			}
			warned, unpruned := strings.Contains(log.String(), "no conditional writes"), strings.Contains(log.String(), "cannot prune")
			if warned != rule.NoConditions || unpruned != rule.KeepsObjects || strings.Contains(log.String(), "WARN") != (warned || unpruned) || strings.Contains(log.String(), "waiting") {
				t.Errorf("the log is:\n%s", &log)
			}
		})
	}
}

func TestTwoWritersCannotFork(t *testing.T) {
	for _, rule := range s3test.Rules {
		if !rule.NoConditions && !rule.KeepsObjects && !strings.HasPrefix(rule.Name, "Ceph") {
			continue
		}
		t.Run(rule.Name, func(t *testing.T) {
			s3test.Use(t).Enforce(rule)
			must.OK(t, saveSegments(t, continuous, 10))
			first, second := must.In(t).Get(OpenSegments(t.Context(), continuous, options)), must.In(t).Get(OpenSegments(t.Context(), continuous, options))
			must.OK(t, appendPut(first, 11))
			if err := errors.Join(second.Append(pageAt(10)), second.Flush()); !errors.Is(err, objstore.ErrLocked) {
				t.Errorf("the second writer: %v", err)
			}
			must.OK(t, errors.Join(appendPut(first, 12), first.Close()))
			if revision, err := restoredRevision(t, continuous, 0); revision != 12 || err != nil {
				t.Errorf("revision %d: %v", revision, err)
			}
		})
	}
}

func TestOlderChainsMayBeUnreadable(t *testing.T) {
	const newest = "00000000000000000005" // each chain has two segments
	isOld := func(key string) bool { return path.Base(key) < newest }
	for name, fault := range map[string]s3test.Fault{
		"archived": s3test.Archive(isOld),
		"denied": s3test.When(func(r *http.Request) bool { return r.Method == http.MethodGet && isOld(r.URL.Path) },
			s3test.Refuse(http.StatusForbidden, "AccessDenied")),
	} {
		t.Run(name, func(t *testing.T) {
			server := s3test.Use(t)
			w := must.In(t).Get(OpenSegments(t.Context(), continuous, options))
			for _, revision := range []int64{10, 20, 30} {
				addChain(t, w, revision)
			}
			must.OK(t, w.Close())
			var oldReads atomic.Int64
			server.Inject(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
				// The header before a chain says whether that chain has caught up.
				if isOld(r.URL.Path) && !strings.HasSuffix(r.URL.Path, "04.segment") {
					oldReads.Add(1)
				}
				fault(w, r, next)
			})

			w = must.In(t).Get(OpenSegments(t.Context(), continuous, options))
			must.OK(t, appendPut(w, 32))
			for until, want := range map[int64]int64{0: 32, 31: 31} {
				if revision, err := restoredRevision(t, continuous, until); revision != want || err != nil {
					t.Errorf("until %d: revision %d, %v", until, revision, err)
				}
			}
			if w.NeedsBase() || oldReads.Load() != 0 {
				t.Errorf("resuming and restoring have read %d older objects; NeedsBase is %v", oldReads.Load(), w.NeedsBase())
			}
			if _, err := restoredRevision(t, continuous, 21); !errors.Is(err, objstore.ErrUnreadable) {
				t.Errorf("a revision in an older chain: %v", err)
			}
			if got := listed(t, continuous); got != "unreadable unreadable 30-32" {
				t.Errorf("listed %s", got)
			}
			if removed := w.Prune(2); removed != 1 || w.Close() != nil || listed(t, continuous) != "unreadable 30-32" {
				t.Errorf("pruning removed %d, and left %s", removed, listed(t, continuous))
			}
		})
	}
}

// By default, lifecycle rules at AWS archive no small objects, so the segments stay readable.
func TestArchivedBaseIsNoticed(t *testing.T) {
	server := s3test.Use(t)
	w := must.In(t).Get(OpenSegments(t.Context(), continuous, options))
	addChain(t, w, 10)
	must.OK(t, w.Close())
	server.Inject(s3test.Archive(func(key string) bool { return path.Ext(key) == ".snapshot" }))
	w = must.In(t).Get(OpenSegments(t.Context(), continuous, options))
	if got := listed(t, continuous); !strings.Contains(got, "unreadable") || !w.NeedsBase() {
		t.Errorf("listed %s; NeedsBase is %v", got, w.NeedsBase())
	}
}

func TestEncryptionIsReported(t *testing.T) {
	key := must.In(t).Get(age.GenerateX25519Identity())
	keyFile := must.TempFile(t, "key", key.String())
	s3test.Use(t)
	for name, to := range map[string]encryption.Recipients{"plain": nil, "encrypted": {key.Recipient()}} {
		single, chain := "s3://backups/"+name+".backup", "s3://backups/"+name
		f := must.In(t).Get(Create(t.Context(), single, to))
		must.OK(t, errors.Join(f.Add(pageAt(1)), f.Finish()))
		f.Abandon()
		o := options
		o.Recipients = to
		w := must.In(t).Get(OpenSegments(t.Context(), chain, o))
		addChain(t, w, 1)
		must.OK(t, w.Close())
		for _, location := range []string{single, chain} {
			s := must.In(t).Get(Open(t.Context(), location, []string{keyFile}))
			if got := must.In(t).Get(s.List())[0].Encrypted; got != (to != nil) {
				t.Errorf("%s is listed as encrypted: %v", location, got)
			}
			s.Close()
			s = must.In(t).Get(Open(t.Context(), location, []string{keyFile}))
			must.In(t).Get(s.Verify(nil))
			if s.IdentityUnused() != (to == nil) {
				t.Errorf("%s: IdentityUnused is %v", location, s.IdentityUnused())
			}
			s.Close()
		}
	}
}
