package manage

import (
	"cmp"
	"errors"
	"slices"
	"strconv"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/lockkey"
	"github.com/kvorum/kvorum/services/console/internal/display"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

var RevokeLeaseForm = page.Form{
	Title: "Revoke this lease?", Text: "Its keys are deleted and its locks are released. The program that holds it loses its session.",
	Button: "Revoke lease", Danger: true, Back: "/locks", About: "id", Fields: []page.Field{page.NoteField},
	Load: func(v *page.Visit, f *page.FormView) error {
		id, err := strconv.ParseUint(v.Query("id"), 16, 64)
		if err != nil {
			return page.BadRequest("The URL is missing a lease.")
		}
		lease, err := v.LeaseInfo(v.Ctx, int64(id), true)
		if errors.Is(err, client.ErrLeaseNotFound) {
			return page.NotFound("This lease has ended.")
		} else if err != nil {
			return err
		}
		f.Figure("TTL", display.Span(lease.TTL))
		f.Figure("Keys", display.Count(int64(len(lease.Keys))))
		for _, key := range lease.Keys[:min(len(lease.Keys), page.EntriesMax)] {
			f.Keys = append(f.Keys, page.KeyChange{Key: key, What: "delete"})
		}
		f.KeysCut = len(lease.Keys) > page.EntriesMax
		return f.ConfirmChanging(v, func() error {
			_, err := v.RevokeLease(v.Ctx, lease.ID)
			return err
		}, []any{lease.ID, lease.TTL}, lease.Keys)
	},
}

var ReleaseForm = page.Form{
	Title: "Release this lock?", Text: "The next waiter gets it. The holder may still be working: only writes that check its fence are refused.",
	Button: "Release lock", Danger: true, Back: "/locks", About: "key", Fields: []page.Field{page.NoteField},
	Load: func(v *page.Visit, f *page.FormView) error {
		lock, err := lockOf(v, v.Query("key"))
		if err != nil {
			return err
		}
		i := slices.IndexFunc(lock.Queue, func(c contender) bool { return c.Key == v.Query("key") })
		if i < 0 {
			return page.NotFound("This session no longer holds the lock or waits for it.")
		}
		c := lock.Queue[i]
		var holders []contender
		if !c.Holds {
			holders = lock.Queue[:min(lockkey.SemaphoreLimit(lock.Name, c.Value), api.MaxTxnOps-1)]
			f.Title, f.Text, f.Button = "Remove this waiter?", "It loses its place in the queue. Its lease stays.", "Remove waiter"
		}
		if lock.Incomplete {
			f.Notes = append(f.Notes, "Not all keys below this name were searched, so an earlier holder may exist.")
		}
		f.Subject = lock.Name
		f.Fact("Value", cmp.Or(c.Shown.Text, "–"))
		f.Fact("Lease", display.LeaseName(c.Lease))
		f.Figure("Fence", display.Count(c.CreateRevision))
		f.Confirm(func() error {
			// Check that the holders' keys still exist, so that a waiter is not removed after it has become a holder.
			txn := v.Txn().If(client.CreateRevision(c.Key).Equal(c.CreateRevision))
			for _, holder := range holders {
				txn.If(client.CreateRevision(holder.Key).Equal(holder.CreateRevision))
			}
			r, err := txn.Then(client.Delete(c.Key)).Commit(v.Ctx)
			if err == nil && !r.Succeeded {
				return page.ErrChanged
			}
			return err
		}, c.CreateRevision, c.Holds)
		return nil
	},
}
