package backup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// ErrInexact means that the backup cannot tell the state at the moment that was asked for.
var ErrInexact = errors.New("the backup cannot restore that moment exactly")

// catchUpMillis applies to backups that were written without the cluster's journal. After the backup program has recorded the
// users and roles, it is assumed to lag behind the cluster for this long. The events that it records in that time may be older
// than the recorded users.
const catchUpMillis = 60_000

// truncator cuts off the changes after a backup's base at the requested revision or time.
//
// Pages that include the cluster's journal (NextEntry is set) give every change its exact order and time. Other pages come from
// older programs or clusters. They have the users and roles as of when the page was written, which can be long after the page's
// revision, and their events may lack times. With those pages, the truncator refuses any revision or time whose state it cannot
// determine.
type truncator struct {
	Until
	auth    uint64 // the auth revision of the pages so far
	reached bool   // no later page is needed
	// These fields are for pages without a journal.
	recorded bool // the previous page has events, and exactly the requested time
	// doubtMillis is the time up to which recorded events may be older than the recorded users (see catchUpMillis), or 0.
	doubtMillis int64
	// final is the page that reached the requested revision. The next page may still have the users of that revision.
	final *kvpb.BackupPage
}

// cut returns the part of the page p up to the requested revision or time, or io.EOF. last is the previous page.
func (c *truncator) cut(p, last *kvpb.BackupPage) (*kvpb.BackupPage, error) {
	switch {
	case c.final != nil && c.changesAuth(p) && p.TimeMillis == c.final.TimeMillis:
		return nil, c.errUsers(p)
	case c.reached, c.Revision > 0 && last.Revision >= c.Revision:
		return nil, io.EOF
	case c.Revision > 0:
		return c.atRevision(p)
	case !c.Time.IsZero():
		return c.atTime(p, last)
	}
	return p, nil
}

// guesses reports whether a page needs further checks before it is trusted: it has no journal, and the caller did not accept an
// approximate result.
func (c *truncator) guesses(p *kvpb.BackupPage) bool { return p.NextEntry == 0 && !c.Approximate }

func (c *truncator) changesAuth(p *kvpb.BackupPage) bool {
	return c.guesses(p) && p.Auth != nil && p.Auth.Revision != c.auth
}

// isMark reports whether a page only says that nothing had happened up to its time.
func isMark(p *kvpb.BackupPage) bool { return len(p.Events) == 0 && p.Auth == nil }

func (c *truncator) atRevision(p *kvpb.BackupPage) (*kvpb.BackupPage, error) {
	switch {
	case c.changesAuth(p):
		c.doubtMillis = p.TimeMillis + catchUpMillis
	case isMark(p):
		c.doubtMillis = 0
	}
	if p.Revision < c.Revision {
		return p, nil
	}
	if c.guesses(p) && c.doubtMillis != 0 && p.TimeMillis <= c.doubtMillis {
		return nil, c.errUsers(p)
	}
	c.reached = true
	if c.guesses(p) {
		c.final = p
	}
	if p.Revision > c.Revision || !p.Entry.GetMadeRevision() {
		truncate(p, c.Revision)
	}
	dropEntries(p, func(e *kvpb.JournalEntry) bool {
		return e.Revision > c.Revision || (e.Revision == c.Revision && !e.MadeRevision)
	})
	return p, nil
}

func (c *truncator) atTime(p, last *kvpb.BackupPage) (*kvpb.BackupPage, error) {
	later := p.TimeMillis > c.Time.UnixMilli()
	if p.NextEntry == 0 && later {
		untimed := slices.ContainsFunc(p.Events, func(e *kvpb.Event) bool { return e.GetKv().GetTimeNanos() == 0 })
		switch {
		case isMark(p), (c.Approximate || c.recorded) && (untimed || p.Auth != nil):
			return nil, io.EOF
		case untimed:
			return nil, fmt.Errorf("%w: revisions %d to %d have no timestamps, and were written at some time before %s; specify a revision instead",
				ErrInexact, last.Revision+1, p.Revision, timeText(p.TimeMillis))
		case c.changesAuth(p):
			return nil, fmt.Errorf("%w: users or roles changed at some time before %s", ErrInexact, timeText(p.TimeMillis))
		}
	}
	c.recorded = len(p.Events) > 0 && time.UnixMilli(p.TimeMillis).Equal(c.Time)
	after := func(nanos int64) bool { return time.Unix(0, nanos).After(c.Time) }
	if i := slices.IndexFunc(p.Events, func(e *kvpb.Event) bool { return after(e.GetKv().GetTimeNanos()) }); i >= 0 {
		c.reached = true
		truncate(p, p.Events[i].Kv.ModRevision-1)
	} else if p.Entry != nil && after(p.Entry.TimeNanos) {
		c.reached = true
		truncate(p, p.Revision)
	}
	c.reached = dropEntries(p, func(e *kvpb.JournalEntry) bool { return after(e.TimeNanos) }) || c.reached
	return p, nil
}

// truncate ends a page with the events of a revision.
func truncate(p *kvpb.BackupPage, revision int64) {
	n := len(p.Events)
	for n > 0 && p.Events[n-1].GetKv().GetModRevision() > revision {
		n--
	}
	p.Events, p.Revision, p.Auth, p.Entry = p.Events[:n], revision, nil, nil
}

// dropEntries removes a page's journal entries, starting with the first entry for which late returns true. It also removes the
// leases that those entries grant. It reports whether it removed any entry.
func dropEntries(p *kvpb.BackupPage, late func(*kvpb.JournalEntry) bool) bool {
	i := slices.IndexFunc(p.Entries, late)
	if i < 0 {
		return false
	}
	granted := map[int64]bool{}
	for _, e := range p.Entries[i:] {
		if e.Lease.GetTtlMillis() != 0 {
			granted[e.Lease.Id] = true
		}
	}
	p.Entries, p.Leases = p.Entries[:i], slices.DeleteFunc(p.Leases, func(l *kvpb.BackupLease) bool { return granted[l.Id] })
	return true
}

// end is called after the backup's last page. It returns an error if the backup does not cover the requested revision or time,
// and otherwise io.EOF.
func (c *truncator) end(last *kvpb.BackupPage) error {
	switch millis := c.Time.UnixMilli(); {
	case c.reached || last == nil:
	case c.Revision > last.Revision, !c.Time.IsZero() && cmp.Or(c.Earliest, c.Time).UnixMilli() > last.TimeMillis:
		return fmt.Errorf("the backup ends before that point, with %s", moment(last))
	case !c.Time.IsZero() && millis < last.TimeMillis && c.guesses(last):
		return fmt.Errorf("%w: it ends with revision %d, and does not record when the next one was written; specify a revision instead", ErrInexact, last.Revision)
	}
	return io.EOF
}

func (c *truncator) errUsers(p *kvpb.BackupPage) error {
	return fmt.Errorf("%w: users or roles changed before %s, and it does not record whether before or after revision %d", ErrInexact, timeText(p.TimeMillis), c.Revision)
}

func timeText(millis int64) string { return time.UnixMilli(millis).Format(time.RFC3339) }
