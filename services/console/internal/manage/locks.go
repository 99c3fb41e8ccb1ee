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
	More      bool           // there are more leases than were read
	Revocable map[int64]bool // the leases that the user may revoke
	// Limited says that the user may not list leases, so Leases has only the leases of the keys that the user may read.
	Limited bool
	Prefix  string // if set, only the keys with this prefix are scanned
	Field   page.PrefixField
	Scanned int64 // the number of keys scanned, if the scan is incomplete
}

// LocksPage finds the locks through the list of leases. If it cannot read that list in full, it scans the keys.
func LocksPage(v *page.Visit) error {
	r, err := v.Rights()
	if err != nil {
		return err
	}
	view := locksView{May: r}
	view.Prefix, view.Field = v.Prefix()
	ranges, limited := r.Below(view.Prefix)
	view.Limited = limited
	listed := !limited && view.Prefix == ""
	if listed {
		if err := view.listLeases(v); err != nil {
			return err
		}
	}
	complete := listed && !view.More // all leases were read, and with them all contenders
	var scanned []client.Lease
	if !complete {
		if scanned, err = view.scanLeases(v, ranges); err != nil {
			return err
		}
	}
	if !listed {
		if err := view.readLeases(v, scanned); err != nil {
			return err
		}
	}
	if err := view.readLocks(v, knownLocks(slices.Concat(view.Leases, scanned)), !complete); err != nil {
		return err
	}
	if err := view.findRevocable(v, listed); err != nil {
		return err
	}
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

// scanLeases finds leases by scanning keys. Each lease has only its id and the keys that were scanned.
func (view *locksView) scanLeases(v *page.Visit, ranges []keyspace.Range) (leases []client.Lease, err error) {
	keys, s := map[int64][]string{}, page.NewScan(false)
	err = s.Run(v, ranges, "", func(kv *kvpb.KeyValue) bool {
		if id := kv.GetLease(); id != 0 {
			keys[id] = append(keys[id], string(kv.GetKey()))
		}
		return true
	})
	if s.Next != "" {
		view.Scanned = s.Keys
	}
	for _, id := range slices.Sorted(maps.Keys(keys)) {
		leases = append(leases, client.Lease{ID: id, Keys: keys[id]})
	}
	return leases, err
}

// readLeases sets view.Leases to the first of the scanned leases, with their times.
func (view *locksView) readLeases(v *page.Visit, scanned []client.Lease) (err error) {
	view.More = len(scanned) > leasesMax
	keys := map[int64][]string{}
	for _, l := range scanned[:min(len(scanned), leasesMax)] {
		keys[l.ID] = l.Keys
	}
	view.Leases, err = infoOf(v.Ctx, v.Client, slices.Sorted(maps.Keys(keys)), false)
	for i, l := range view.Leases {
		view.Leases[i].Keys = keys[l.ID]
	}
	return err
}

// readLocks sets view.Locks to the first of the locks, with their queues. If search is set, contenders may be missing so far.
func (view *locksView) readLocks(v *page.Visit, locks []lockView, search bool) error {
	leases := map[int64]client.Lease{}
	for _, l := range view.Leases {
		leases[l.ID] = l
	}
	locks, view.MoreLocks = locks[:min(len(locks), locksMax)], len(locks) > locksMax
	err := page.Each(len(locks), func(i int) error {
		l := &locks[i]
		if search {
			l.known = l.known[:min(len(l.known), leasesMax)]
			if err := l.search(v); err != nil {
				return err
			}
		}
		if err := l.read(v, leases); err != nil || len(l.Queue) == 0 || l.Queue[0].Lasting.ID != 0 {
			return page.UnlessDenied(err)
		}
		first, err := infoOf(v.Ctx, v.Client, []int64{l.Queue[0].Lease}, false) // the holder's lease is not among view.Leases
		if len(first) > 0 {
			l.Queue[0].Lasting = first[0]
		}
		return err
	})
	view.Locks = slices.DeleteFunc(locks, func(l lockView) bool { return len(l.Queue) == 0 }) // released meanwhile
	return err
}

// findRevocable sets view.Revocable. A user must be able to read and write all keys of a lease to confirm its revocation. So
// unless view.Leases has all keys, findRevocable asks for them.
func (view *locksView) findRevocable(v *page.Visit, hasAllKeys bool) error {
	known := hasAllKeys || view.May.ReadsAll() && view.May.MayChangeAll("")
	may := make([]bool, len(view.Leases))
	err := page.Each(len(may), func(i int) error {
		may[i] = view.May.MayRevoke(view.Leases[i].Keys)
		if known || !may[i] {
			return nil
		}
		whole, err := infoOf(v.Ctx, v.Client, []int64{view.Leases[i].ID}, true)
		may[i] = len(whole) > 0 && view.May.MayRevoke(whole[0].Keys)
		return page.UnlessDenied(err)
	})
	view.Revocable = map[int64]bool{}
	for i, l := range view.Leases {
		view.Revocable[l.ID] = may[i]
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
