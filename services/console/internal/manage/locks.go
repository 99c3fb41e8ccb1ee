package manage

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

type locksView struct {
	Locks     []lockView
	MoreLocks bool
	May       *page.Rights
	Leases    []client.Lease
	More      bool // there are more leases than were read
	// Limited says that the user may not list leases, so Leases has only the leases of the keys that the user may read.
	Limited bool
	Prefix  string // if set, only the keys with this prefix are scanned
	Scanned int64  // the number of keys scanned, if the scan is incomplete
}

func LocksPage(v *page.Visit) error {
	r, err := v.Rights()
	if err != nil {
		return err
	}
	view := locksView{May: r}
	if ranges, limited := r.Below(v.Query("prefix")); limited || v.Query("prefix") != "" {
		view.Limited, view.Prefix = limited, v.Query("prefix")
		err = view.scanLeases(v, ranges)
	} else {
		err = view.listLeases(v)
	}
	if err != nil {
		return err
	}
	leases := map[int64]client.Lease{}
	for _, l := range view.Leases {
		leases[l.ID] = l
	}
	view.Locks = knownLocks(view.Leases)
	view.Locks, view.MoreLocks = view.Locks[:min(len(view.Locks), locksMax)], len(view.Locks) > locksMax
	complete := !view.More && !view.Limited && view.Prefix == "" // all leases were read, and with them all contenders
	err = page.Each(len(view.Locks), func(i int) error {
		if !complete {
			if err := view.Locks[i].search(v); err != nil {
				return err
			}
		}
		return page.UnlessDenied(view.Locks[i].read(v, leases))
	})
	if err != nil {
		return err
	}
	view.Locks = slices.DeleteFunc(view.Locks, func(l lockView) bool { return len(l.Queue) == 0 }) // released meanwhile
	return v.OK("locks", "Locks and leases", view)
}

func (view *locksView) listLeases(v *page.Visit) (err error) {
	var ids []int64
	for id, err := range v.Leases(v.Ctx) {
		if err != nil {
			return err
		}
		view.More = len(ids) == leasesMax
		if view.More {
			break
		}
		ids = append(ids, id)
	}
	view.Leases, err = infoOf(v.Ctx, v.Client, ids, true)
	return err
}

// scanLeases finds leases by scanning keys. Each lease lists only the keys that the user may read.
func (view *locksView) scanLeases(v *page.Visit, ranges []keyspace.Range) error {
	keys, s := map[int64][]string{}, page.NewScan(false)
	err := s.Run(v, ranges, "", func(kv *kvpb.KeyValue) bool {
		id := kv.GetLease()
		view.More = id != 0 && keys[id] == nil && len(keys) == leasesMax
		if id != 0 && !view.More {
			keys[id] = append(keys[id], string(kv.GetKey()))
		}
		return !view.More
	})
	if err != nil {
		return err
	}
	if s.Next != "" {
		view.Scanned = s.Keys
	}
	view.Leases, err = infoOf(v.Ctx, v.Client, slices.Sorted(maps.Keys(keys)), false)
	for i, l := range view.Leases {
		view.Leases[i].Keys = keys[l.ID]
	}
	return err
}

// infoOf asks for all leases at the same time, and leaves out those that have ended.
func infoOf(ctx context.Context, c *client.Client, ids []int64, keys bool) ([]client.Lease, error) {
	leases := make([]client.Lease, len(ids))
	err := page.Each(len(ids), func(i int) (err error) {
		if leases[i], err = c.LeaseInfo(ctx, ids[i], keys); errors.Is(err, client.ErrLeaseNotFound) {
			err = nil
		}
		return err
	})
	return slices.DeleteFunc(leases, func(l client.Lease) bool { return l.ID == 0 }), err
}
