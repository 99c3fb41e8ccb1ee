package backup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// written is a page that was written at a second.
func written(second, revision int64, events ...int64) *kvpb.BackupPage {
	p := page(revision, events...)
	p.TimeMillis = second * 1000
	return p
}

// withUsers gives a page the users of an auth revision.
func withUsers(p *kvpb.BackupPage, revision uint64) *kvpb.BackupPage {
	p.Auth = &kvpb.BackupAuth{Revision: revision}
	return p
}

// timed gives the events of a page times: revision N was made at second 10 N.
func timed(p *kvpb.BackupPage, nextEntry uint64) *kvpb.BackupPage {
	for _, e := range p.Events {
		e.Kv.TimeNanos = e.Kv.ModRevision * 10 * int64(time.Second)
	}
	p.NextEntry = nextEntry
	return p
}

// withEntry gives a page the journal entry before its next one, which changed users.
func withEntry(p *kvpb.BackupPage, second int64, madeRevision bool) *kvpb.BackupPage {
	p.Entry = &kvpb.JournalEntry{Number: p.NextEntry - 1, Revision: p.Revision, TimeNanos: second * int64(time.Second), MadeRevision: madeRevision}
	return withUsers(p, p.NextEntry)
}

func second(n int64) Until { return Until{Time: time.Unix(n, 0)} }

// restored returns the revision and the auth revision as of a moment, or why it is refused.
func restored(t *testing.T, dir string, until Until) string {
	t.Helper()
	b, err := Open(dir, until)
	must.OK(t, err)
	defer b.Close()
	var revision, events int64
	var auth uint64
	for {
		p, err := b.Next()
		switch {
		case errors.Is(err, io.EOF) && events != revision-1:
			return fmt.Sprintf("%d events up to revision %d", events, revision)
		case errors.Is(err, io.EOF):
			return fmt.Sprintf("%d with users %d", revision, auth)
		case errors.Is(err, ErrInexact):
			return "inexact"
		case err != nil:
			return "refused"
		case p.Auth != nil:
			auth = p.Auth.Revision
		}
		revision, events = p.Revision, events+int64(len(p.Events))
	}
}

func TestUntil(t *testing.T) {
	old := withUsers(written(10, 1), 1)
	for name, c := range map[string]struct {
		base  *kvpb.BackupPage
		pages []*kvpb.BackupPage
		want  map[Until]string
	}{
		"with a journal": {
			timed(withUsers(written(10, 1), 1), 1),
			[]*kvpb.BackupPage{
				withEntry(timed(written(33, 3, 2, 3), 2), 33, false), withEntry(timed(written(36, 3), 3), 36, false),
				withEntry(timed(written(50, 5, 4, 5), 4), 50, true), timed(written(70, 5), 4),
			},
			map[Until]string{
				{}: "5 with users 4", {Revision: 1}: "1 with users 1", {Revision: 3}: "3 with users 1", {Revision: 4}: "4 with users 3",
				{Revision: 5}: "5 with users 4", {Revision: 6}: "refused",
				second(9): "refused", second(10): "1 with users 1", second(29): "2 with users 1", second(30): "3 with users 1",
				second(33): "3 with users 2", second(35): "3 with users 2", second(36): "3 with users 3", second(49): "4 with users 3",
				second(60): "5 with users 4", second(71): "refused",
			},
		},
		"an older follower was paused": {
			old,
			[]*kvpb.BackupPage{written(20, 1), withUsers(written(100, 1), 1), written(101, 4, 2, 3, 4), written(120, 4)},
			map[Until]string{
				second(15): "1 with users 1", second(35): "inexact", second(100): "inexact", second(101): "4 with users 1", second(110): "4 with users 1",
				{Revision: 3}: "3 with users 1", {Time: time.Unix(35, 0), Approximate: true}: "1 with users 1",
			},
		},
		"users changed during the pause": {
			old,
			[]*kvpb.BackupPage{withUsers(written(100, 1), 3), written(101, 4, 2, 3, 4), written(120, 4), written(121, 5, 5)},
			map[Until]string{
				{Revision: 1}: "1 with users 1", {Revision: 2}: "inexact", {Revision: 4}: "inexact", {Revision: 5}: "5 with users 3",
				second(50): "inexact", second(110): "4 with users 3", {Revision: 2, Approximate: true}: "2 with users 3",
			},
		},
		"users changed together with events": {
			old,
			[]*kvpb.BackupPage{written(20, 2, 2), written(40, 4, 3, 4), withUsers(written(40, 4), 2), written(200, 5, 5)},
			map[Until]string{{Revision: 2}: "2 with users 1", {Revision: 3}: "inexact", {Revision: 4}: "inexact", {Revision: 5}: "5 with users 2"},
		},
		"an older follower of a newer cluster": {
			old,
			[]*kvpb.BackupPage{withUsers(written(100, 1), 1), timed(written(101, 3, 2, 3), 0), timed(written(102, 5, 4, 5), 0)},
			map[Until]string{second(25): "2 with users 1", second(45): "4 with users 1", second(60): "inexact", second(102): "5 with users 1"},
		},
		"an entry is missing": {
			timed(withUsers(written(10, 1), 1), 1),
			[]*kvpb.BackupPage{withEntry(timed(written(15, 1), 3), 15, false)},
			map[Until]string{{}: "refused"},
		},
	} {
		dir := t.TempDir()
		writeFile(t, filepath.Join(dir, fileName(1, baseFile)), c.base)
		writeFile(t, filepath.Join(dir, fileName(1, eventsFile)), c.pages...)
		for until, want := range c.want {
			if got := restored(t, dir, until); got != want {
				t.Errorf("%s, %+v: %s, want %s", name, until, got, want)
			}
		}
	}
}

func TestLacksJournal(t *testing.T) {
	for name, c := range map[string]struct {
		base, next *kvpb.BackupPage
		want       bool
	}{
		"an older cluster":  {page(1), page(2, 2), false},
		"a journal":         {timed(page(1), 1), timed(page(2, 2), 1), false},
		"an older follower": {timed(page(1), 1), page(1), true},
		"an upgrade":        {page(1), timed(page(2, 2), 0), true},
	} {
		dir := t.TempDir()
		writeFile(t, filepath.Join(dir, fileName(1, baseFile)), c.base)
		writeFile(t, filepath.Join(dir, fileName(1, eventsFile)), c.next)
		b, err := Open(dir, Until{})
		for err == nil {
			_, err = b.Next()
		}
		if !errors.Is(err, io.EOF) || b.LacksJournal() != c.want {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

// Older programs must refuse what they would restore incompletely, and only that.
func TestFormatFollowsThePages(t *testing.T) {
	for nextEntry, want := range map[uint64]uint32{0: 1, 1: 2} {
		var file bytes.Buffer
		w, err := NewWriter(&file)
		must.OK(t, errors.Join(err, w.Add(timed(page(5), nextEntry)), w.Close()))
		if got := binary.BigEndian.Uint32(file.Bytes()[len(magic):]); got != want {
			t.Errorf("next entry %d: format %d, want %d", nextEntry, got, want)
		}
	}
}

// A follower that has lost its place in the journal takes a new base, although no key has changed.
func TestBaseReplacesItsRevision(t *testing.T) {
	path := t.TempDir()
	d, err := OpenDir(path)
	must.OK(t, err)
	defer d.Close()
	for _, auth := range []uint64{1, 9} {
		f, err := d.NewBase()
		must.OK(t, err)
		err = errors.Join(f.Add(timed(withUsers(written(10, 1), auth), auth)), d.Begin(f, &Summary{Revision: 1}), d.Add(withEntry(timed(written(20, 1), auth+1), 20, false)))
		must.OK(t, err)
	}
	if got := restored(t, path, Until{}); got != "1 with users 10" {
		t.Error(got)
	}
}

// The entries among a page's events end at the same moment as they do.
func TestUntilAmongEntries(t *testing.T) {
	followed := timed(written(40, 3, 2, 3), 5)
	for i, e := range []struct {
		second, revision, ttl int64
		made                  bool
	}{{15, 1, 1000, false}, {20, 2, 0, true}, {25, 2, 1000, false}, {35, 3, 1000, false}} {
		lease := &kvpb.BackupLease{Id: e.second, TtlMillis: e.ttl}
		followed.Entries = append(followed.Entries, &kvpb.JournalEntry{
			Number: uint64(i + 1), Revision: e.revision, MadeRevision: e.made, TimeNanos: e.second * int64(time.Second), Lease: lease,
		})
		if e.ttl != 0 {
			followed.Leases = append(followed.Leases, lease)
		}
	}
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, fileName(1, baseFile)), timed(written(10, 1), 1))
	writeFile(t, filepath.Join(dir, fileName(1, eventsFile)), followed)
	for until, want := range map[Until]string{ // the revision, entries and leases
		{}: "3 4 3", {Revision: 2}: "2 2 1", {Revision: 3}: "3 3 2", second(16): "1 1 1", second(26): "2 3 2", second(34): "3 3 2",
	} {
		pages, err := Open(dir, until)
		must.OK(t, err)
		pages.Next()
		p, err := pages.Next()
		if got := fmt.Sprint(p.GetRevision(), len(p.GetEntries()), len(p.GetLeases())); err != nil || got != want {
			t.Errorf("until %v: got %s, %v; want %s", until, got, err, want)
		}
		pages.Close()
	}
}
