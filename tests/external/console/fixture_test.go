package console

import (
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// store writes what a test needs.
type store struct {
	t *testing.T
	*client.Client
}

func (s store) put(key, value string, opts ...client.WriteOption) (revision int64) {
	s.t.Helper()
	return must.In(s.t).Get(s.Put(s.t.Context(), key, []byte(value), opts...)).Revision
}

func (s store) fill(prefix string, keys int, value string) {
	s.t.Helper()
	for first := 0; first < keys; first += api.MaxTxnOps {
		txn := s.Txn()
		for i := first; i < min(keys, first+api.MaxTxnOps); i++ {
			txn.Then(client.Put(fmt.Sprintf("%s%05d", prefix, i), []byte(value)))
		}
		must.In(s.t).Get(txn.Commit(s.t.Context()))
	}
}

// count returns the number of keys with a prefix, and the store's revision.
func (s store) count(prefix string) (keys, revision int64) {
	s.t.Helper()
	r := must.In(s.t).Get(s.Range(s.t.Context(), client.Prefix(prefix), client.CountOnly()))
	return r.Count, r.Revision
}

func (s store) lease() (id int64, name string) {
	s.t.Helper()
	id = must.In(s.t).Get(s.GrantLease(s.t.Context(), time.Hour)).ID
	return id, fmt.Sprintf("%016x", uint64(id))
}

// contend joins the queue of a lock.
func (s store) contend(lock, who string) (key string) {
	s.t.Helper()
	id, name := s.lease()
	s.put(lock+"/"+name, who, client.WithLease(id))
	return lock + "/" + name
}

func (s store) bucket(name string, settings *kvpb.BucketSettings) {
	s.t.Helper()
	must.OK(s.t, s.Call(s.t.Context(), api.SubjectBucketSet, &kvpb.BucketSetRequest{Name: name, Settings: settings}, new(kvpb.BucketResponse)))
}

// use is a way to open a page, and to fill in its form so that it succeeds.
type use struct {
	query  string
	fields []string
}

// uses creates a target for every page that needs one. No form's action affects the target of another form.
func uses(t *testing.T, c *harness.Cluster) map[string]use {
	s, ctx := store{t, c.Client()}, t.Context()
	s.put("/purged", "1") // first, so that its compaction leaves the other histories
	s.put("/purged", "2")
	restored, reverted := s.put("/restored", "1"), s.put("/reverted", "1")
	for _, key := range []string{"/restored", "/reverted", "/edited", "/deleted"} {
		s.put(key, "2")
	}
	_, lease := s.lease()
	s.bucket("deleted-bucket", &kvpb.BucketSettings{})
	must.OK(t, s.Retain(ctx, "/removed/", 2, 0))
	must.In(t).Get(s.SetQuota(ctx, "/removed/", client.QuotaAmounts{Keys: 1}))
	changes := []*client.AuthChange{
		client.AddRole("granted"), client.AddRole("deleted"), client.AddRole("revoked"), client.GrantSpan("revoked", client.MayRead, client.Key("k")),
	}
	for _, user := range []string{"promoted", "limited", "renewed", "deleted"} {
		changes = append(changes, client.AddUser(&client.Login{Name: user}))
	}
	must.In(t).Get(s.ChangeUsers(ctx, changes...))
	t.Cleanup(must.In(t).Get(nats.Connect(c.URLs[0], nats.Name("closed"), nats.NoReconnect(), nats.Timeout(patience))).Close)
	var connection string
	waittest.Until(t, "the connection in the list of clients", func() bool {
		for _, one := range must.In(t).Get(s.Clients(ctx, &kvpb.ClientsRequest{Limit: 100})).GetConnections() {
			if one.GetName() == "closed" {
				connection = one.GetId()
			}
		}
		return connection != ""
	})
	return map[string]use{
		"/key":           {query: "key=/edited"},
		"/edit":          {"key=/edited", []string{"value", "3"}},
		"/delete":        {query: "key=/deleted"},
		"/history":       {query: fmt.Sprint("key=/restored&revision=", restored)},
		"/undo":          {query: fmt.Sprint("key=/reverted&revision=", reverted)},
		"/purge":         {"key=/purged", []string{"compact", "on"}},
		"/release":       {query: "key=" + s.contend("/released", "holder")},
		"/revoke-lease":  {query: "id=" + lease},
		"/add-user":      {"", []string{"name", "added", "no-password", "on"}},
		"/set-roles":     {"user=promoted", []string{"roles", "on"}},
		"/set-login":     {"user=renewed", []string{"no-password", "", "password", "new", "repeated", "new"}},
		"/set-limits":    {"user=limited", []string{"rate", "5"}},
		"/delete-user":   {query: "user=deleted"},
		"/close":         {query: "id=" + url.QueryEscape(connection)},
		"/add-role":      {"", []string{"name", "added"}},
		"/grant":         {"role=granted", []string{"key", "/app/"}},
		"/revoke-access": {query: "role=revoked&key=k"},
		"/delete-role":   {query: "role=deleted"},
		"/set-bucket":    {"", []string{"name", "added"}},
		"/delete-bucket": {query: "name=deleted-bucket"},
		"/set-rule":      {"", []string{"prefix", "/added/", "versions", "2"}},
		"/remove-rule":   {query: "prefix=/removed/"},
		"/set-quota":     {"", []string{"prefix", "/added/", "keys", "2"}},
		"/remove-quota":  {query: "prefix=/removed/"},
	}
}
