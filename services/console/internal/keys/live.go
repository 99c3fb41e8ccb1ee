package keys

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
	"github.com/kvorum/kvorum/libs/shared/position"
	"github.com/kvorum/kvorum/services/console/internal/display"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

// change is a change of a key, as the page of changes shows it.
type change struct {
	Key          string
	Position     api.Position
	What         string // created, changed, deleted, expired, or purged for a put whose value was purged
	Shown        display.Preview
	At           time.Time // zero for a revision without a time
	Author, Note string
}

// Before is the revision that an undo of the change restores.
func (c change) Before() int64 { return c.Position.Revision - 1 }

// errNoFanout replaces the error of a request to the fan-out, after the nodes have just answered.
var errNoFanout = &page.Error{
	Status: http.StatusServiceUnavailable, Title: "The nodes answer, but no watch fan-out does",
	Text: "Watches get no new changes until a fan-out answers. Check that kvorum-watch is running.",
}

type liveView struct {
	Prefix   string
	Field    page.PrefixField
	May      *page.Rights
	Crumbs   []page.Crumb
	Folder   bool         // the prefix is a folder, so the page offers to revert it
	Changes  []change     // the newest first
	After    api.Position // the position to continue from
	Store    string       // the UID of the cluster that After belongs to
	Before   api.Position // if set, the page has only the changes before this position, and is not live
	More     bool         // there are changes before the last one in Changes
	Skipped  bool         // some changes since the last page are not shown
	Replaced bool         // the store has been replaced since the last page
	Limited  bool         // the user may not read all keys of the prefix
	Ranges   int          // the number of ranges that are followed, if the user may read more of them; otherwise 0
}

// Older returns the address of the changes before c.
func (view liveView) Older(c change) string {
	return page.Href("/live", "prefix", view.Prefix, "before", c.Position)
}

// Rest returns the address of the changes before those of this page.
func (view liveView) Rest() string {
	if len(view.Changes) == 0 {
		return page.Href("/live", "prefix", view.Prefix)
	}
	return view.Older(view.Changes[len(view.Changes)-1])
}

// LivePage shows the latest changes, or those before or after a position. The page's JavaScript polls it with the position at which
// the last response ended, so no change is missed and no connection is held open.
func LivePage(v *page.Visit) error {
	prefix, field := v.Prefix()
	view := liveView{Prefix: prefix, Field: field, Crumbs: page.Crumbs(prefix), Folder: strings.HasSuffix(prefix, "/")}
	if before, err := api.ParsePosition(v.Query("before")); err == nil && before.Revision > 0 {
		view.Before = before
		v.NotLive()
	}
	r, err := v.Rights()
	if err != nil {
		return err
	}
	view.May = r
	var ranges []keyspace.Range
	ranges, view.Limited = r.Below(view.Prefix)
	if len(ranges) > rangesMax {
		ranges, view.Ranges = ranges[:rangesMax], rangesMax
	}
	if len(ranges) > 0 {
		if err := view.read(v, ranges); err != nil {
			return err
		}
	}
	return v.OK("live", "Changes", view)
}

func (view *liveView) read(v *page.Visit, ranges []keyspace.Range) error {
	var now kvpb.RangeResponse
	// With both CountOnly and KeysOnly, a node answers even while a bucket's purge has yet to remove the key.
	from, err := v.Exchange(v.Ctx, api.SubjectRange, &kvpb.RangeRequest{Key: ranges[0].Lower, CountOnly: true, KeysOnly: true}, &now)
	if err != nil {
		return err
	}
	view.Store = cmp.Or(from.ClusterUID, v.Query("store"))
	view.Replaced = v.Query("store") != "" && v.Query("store") != view.Store
	after, err := api.ParsePosition(v.Query("after"))
	following := err == nil && after.Revision > 0 && after.Revision <= now.Revision && !view.Replaced
	if !following {
		after = api.Position{}
	} else if done, err := view.follow(v, ranges, after, api.End(now.Revision)); done || err != nil {
		return err
	}
	view.After = api.End(now.Revision)
	complete, err := view.latest(v, ranges, after)
	view.Skipped = following && !complete
	return err
}

var errMore = errors.New("there are more changes")

// follow reads the changes after a position from the watch fan-out, which costs little for a prefix with few changes. It returns
// false if the changes do not fit on a page, or are compacted.
func (view *liveView) follow(v *page.Visit, ranges []keyspace.Range, after, now api.Position) (done bool, err error) {
	view.After = after
	if !now.After(after) {
		return true, nil
	}
	lists, through := make([][]change, len(ranges)), make([]api.Position, len(ranges))
	err = page.Each(len(ranges), func(i int) error {
		req, reply := &kvpb.HistoryRequest{Since: position.Wire(after), Limit: EventsMax}, new(kvpb.HistoryResponse)
		req.Key, req.RangeEnd = page.Bounds(ranges[i])
		err := v.Call(v.Ctx, api.SubjectHistory, req, reply)
		if err == nil && reply.GetMore() {
			return errMore
		}
		lists[i], through[i] = appendChanges(nil, reply.GetEvents()), position.From(reply.GetThrough())
		return err
	})
	if errors.Is(err, errMore) || errors.Is(err, client.ErrCompacted) {
		return false, nil
	} else if kind := api.KindOf(err); kind == api.KindUnavailable || kind == api.KindTimeout {
		return false, errNoFanout
	} else if err != nil {
		return false, err
	}
	now = slices.MinFunc(slices.Concat(through, []api.Position{now}), api.Position.Compare)
	if now.After(after) { // the fan-out may be behind the last page
		view.After = now
		view.Skipped = !view.keep(slices.Concat(lists...), after)
	}
	return true, nil
}

// latest reads the newest changes in the key ranges up to view.After, however many other keys were written since those changes.
// complete reports whether they are all the changes after the position after.
func (view *liveView) latest(v *page.Visit, ranges []keyspace.Range, after api.Position) (complete bool, err error) {
	lists, more := make([][]change, len(ranges)), make([]bool, len(ranges))
	compacted := make([]int64, len(ranges))
	err = page.Each(len(ranges), func(i int) error {
		req := &kvpb.VersionsRequest{Before: &kvpb.Position{Revision: view.After.Revision + 1}, MaxBytes: int64(PreviewsBytes / len(ranges))}
		if view.Before.Revision > 0 && !view.Before.After(view.After) {
			req.Before = position.Wire(view.Before)
		}
		req.Key, req.RangeEnd = page.Bounds(ranges[i])
		for _, keysOnly := range []bool{false, true} { // continue without values, so that large values do not displace changes
			var reply kvpb.VersionsResponse
			req.KeysOnly, req.Limit = keysOnly, int64(EventsMax-len(lists[i]))
			if err := v.Call(v.Ctx, api.SubjectVersions, req, &reply); err != nil {
				return err
			}
			lists[i], more[i], compacted[i] = appendChanges(lists[i], reply.GetEvents()), reply.GetMore() && len(reply.GetEvents()) > 0, reply.GetCompacted()
			if !more[i] || len(lists[i]) >= EventsMax {
				break
			}
			req.Before = position.Wire(lists[i][len(lists[i])-1].Position)
		}
		return nil
	})
	if err != nil {
		return false, err
	}
	complete = slices.Max(compacted) <= after.Revision
	for i, list := range lists {
		if !more[i] {
			continue
		}
		// This key range has more changes than were read. Drop the changes of the other ranges that are older than the oldest one
		// read here, because showing them would hide that gap.
		if last := list[len(list)-1].Position; last.After(after) {
			after, complete = api.Position{Revision: last.Revision, Sub: last.Sub - 1}, false
		}
	}
	all := view.keep(slices.Concat(lists...), after)
	view.More = !all || slices.Contains(more, true)
	return all && complete, nil
}

// keep sets view.Changes to the newest changes after the given position and up to view.After. It reports whether all of them fit.
func (view *liveView) keep(changes []change, after api.Position) (all bool) {
	changes = slices.DeleteFunc(changes, func(c change) bool { return !c.Position.After(after) || c.Position.After(view.After) })
	slices.SortFunc(changes, func(a, b change) int { return b.Position.Compare(a.Position) })
	view.Changes = changes[:min(len(changes), EventsMax)]
	return len(changes) <= EventsMax
}

func appendChanges(list []change, events []*kvpb.Event) []change {
	for _, e := range events {
		kv := e.GetKv()
		c := change{Key: string(kv.GetKey()), Position: position.Of(e), What: "changed", Shown: display.PreviewOf(kv.GetValue()), Author: kv.GetAuthor(), Note: kv.GetNote()}
		if kv.GetTimeNanos() != 0 {
			c.At = time.Unix(0, kv.GetTimeNanos())
		}
		switch {
		case e.GetExpired():
			c.What = "expired"
		case e.GetType() == kvpb.Event_DELETE:
			c.What = "deleted"
		case e.GetPurged():
			c.What = "purged"
		case kv.GetCreateRevision() == kv.GetModRevision():
			c.What = "created"
		}
		list = append(list, c)
	}
	return list
}
