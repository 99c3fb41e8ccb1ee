package console

import (
	"cmp"
	"errors"
	"slices"
	"strconv"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/slots"
	"github.com/kvorum/kvorum/services/console/internal/display"
)

var revokeLeaseForm = form{
	Title: "Revoke this lease?", Text: "Its keys are deleted and its locks are released. The program that holds it loses its session.",
	Button: "Revoke lease", Danger: true, Back: "/locks", About: "id", Fields: []field{noteField},
	load: func(v *visit, f *formView) error {
		id, err := strconv.ParseUint(v.query("id"), 16, 64)
		if err != nil {
			return badRequest("The URL is missing a lease.")
		}
		lease, err := v.LeaseInfo(v.ctx, int64(id), true)
		if errors.Is(err, client.ErrLeaseNotFound) {
			return notFound("This lease has ended.")
		} else if err != nil {
			return err
		}
		f.figure("TTL", display.Span(lease.TTL))
		f.figure("Keys", display.Count(int64(len(lease.Keys))))
		for _, key := range lease.Keys[:min(len(lease.Keys), entriesMax)] {
			f.Keys = append(f.Keys, keyChange{Key: key, What: "delete"})
		}
		if len(lease.Keys) > entriesMax {
			f.Notes = append(f.Notes, "The first "+display.Count(entriesMax)+" keys:")
		}
		f.confirm(func() error {
			_, err := v.RevokeLease(v.ctx, lease.ID)
			return err
		}, lease.TTL, lease.Keys)
		return nil
	},
}

var releaseForm = form{
	Title: "Release this lock?", Text: "The next waiter gets it. The holder may still be working: only writes that check its fence are refused.",
	Button: "Release lock", Danger: true, Back: "/locks", About: "key", Fields: []field{noteField},
	load: func(v *visit, f *formView) error {
		lock := lockView{Name: parentOf(v.query("key"))}
		if err := lock.read(v.ctx, v.Client, nil); err != nil {
			return err
		}
		i := slices.IndexFunc(lock.Queue, func(c contender) bool { return c.Key == v.query("key") })
		if i < 0 {
			return notFound("This session no longer holds the lock or waits for it.")
		}
		c := lock.Queue[i]
		var holders []contender
		if !c.Holds {
			holders = lock.Queue[:min(slots.Limit(lock.Name, c.Value), api.MaxTxnOps-1)]
			f.Title, f.Text, f.Button = "Remove this waiter?", "It loses its place in the queue. Its lease stays.", "Remove waiter"
		}
		f.Subject = lock.Name
		f.fact("Value", cmp.Or(c.Shown.Text, "–"))
		f.fact("Lease", display.LeaseName(c.Lease))
		f.figure("Fence", display.Count(c.CreateRevision))
		f.confirm(func() error {
			// Check that the holders' keys still exist, so that a waiter is not removed after it has become a holder.
			txn := v.Txn().If(client.CreateRevision(c.Key).Equal(c.CreateRevision))
			for _, holder := range holders {
				txn.If(client.CreateRevision(holder.Key).Equal(holder.CreateRevision))
			}
			r, err := txn.Then(client.Delete(c.Key)).Commit(v.ctx)
			if err == nil && !r.Succeeded {
				return errChanged
			}
			return err
		}, c.CreateRevision, c.Holds)
		return nil
	},
}
