package console

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// undoLink is the URL of the Undo link of a revision's rows.
func undoLink(revision int64) string { return fmt.Sprint("/undo?only-next=on&revision=", revision-1) }

func TestUndoOfARowKeepsLaterChanges(t *testing.T) {
	s := start(t)
	b := s.browser()
	s.put("/svc/pool", "10")
	mistake := must.In(t).Get(s.client.Txn().Then(client.Put("/svc/pool", []byte("0")), client.Put("/other", nil)).Commit(t.Context())).Revision
	s.put("/svc/host", "b")
	for _, list := range []string{"/live", "/live?prefix=%2Fsvc%2F", "/live?prefix=%2Fsvc%2Fp"} {
		has(t, b.open(http.StatusOK, list), fmt.Sprintf(`href="/undo?only-next=on&amp;revision=%d"`, mistake-1))
	}
	b.done(b.open(http.StatusOK, undoLink(mistake)))
	must.Equal(t, s.value("/svc/pool"), "10")
	must.Equal(t, s.value("/other"), "gone")
	must.Equal(t, s.value("/svc/host"), "b")
}

func TestUndoOfARowNamesAKeyThatWasChangedLater(t *testing.T) {
	s := start(t)
	b := s.browser()
	mistake := s.put("/svc/pool", "0")
	preview := b.open(http.StatusOK, undoLink(mistake))
	s.put("/svc/pool", "20")
	has(t, b.read(http.StatusConflict, b.submit(preview)), "Conflict with a later write", "/svc/pool")
	must.Equal(t, s.value("/svc/pool"), "20")
	b.open(http.StatusBadRequest, "/undo?only-next=on&revision=x")
}

func TestUndoOfALargeRevision(t *testing.T) {
	s := start(t)
	b := s.browser()
	const keys = api.MaxTxnOps + 2
	s.fill("/a/", keys, "old")
	deleted := must.In(t).Get(s.client.Txn().Then(client.DeleteRange(client.Prefix("/a/"))).Commit(t.Context())).Revision
	s.put("/a/00001-new", "later")
	preview := b.open(http.StatusOK, undoLink(deleted))
	has(t, preview, "several transactions")
	b.done(preview)
	must.Equal(t, s.count("/a/"), keys+1)
}

func TestUndoOfALargeRevisionContinuesOnlyOnRequest(t *testing.T) {
	s := start(t)
	b := s.browser()
	const keys = api.MaxTxnOps + 2
	s.put("/a/first", "old")
	s.fill("/a/more/", keys, "old")
	deleted := must.In(t).Get(s.client.Txn().Then(client.DeleteRange(client.Prefix("/a/"))).Commit(t.Context())).Revision
	s.put("/a/first", "old")
	refused := b.open(http.StatusConflict, undoLink(deleted))
	has(t, refused, "/a/first", "already has its earlier state")
	b.done(b.read(http.StatusOK, b.submit(refused, "continue", "on", "do", "preview")))
	must.Equal(t, s.count("/a/"), keys+1)
}

func TestUndoNeedsAPrefixFromAUserWhoCannotReadEverything(t *testing.T) {
	s := start(t)
	both := must.In(t).Get(s.client.Txn().Then(client.Put("/own/a", nil), client.Put("/secret", nil)).Commit(t.Context())).Revision
	s.enableUsers()
	root := s.loggedIn("root", "root")
	root.done(root.open(http.StatusOK, "/grant?role=db"), "access", "read and write", "match", matchPrefix, "key", "/own/")
	b := s.loggedIn("alice", "wonder")
	refused := b.open(http.StatusForbidden, undoLink(both))
	has(t, refused, "Enter a prefix that you may read")
	preview := b.read(http.StatusOK, b.submit(refused, "below", "/own/", "do", "preview"))
	lacks(t, preview, "/secret")
	b.done(preview)
	b.open(http.StatusNotFound, href("/key", "key", "/own/a"))
	root.open(http.StatusOK, href("/key", "key", "/secret"))
}
