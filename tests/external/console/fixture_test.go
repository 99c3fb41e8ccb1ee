package console

import (
	"fmt"
	"hash/crc32"
	"net/url"
	"slices"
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

// query encodes pairs of names and values.
func query(pairs ...string) string {
	values := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		values.Set(pair[0], pair[1])
	}
	return values.Encode()
}

// uses creates a target for every page that needs one. No form's action affects the target of another form. The keys are in a
// folder that has inKey in its name. Users, roles and whatever is typed into a field have inText in theirs.
func uses(t *testing.T, c *harness.Cluster, inKey, inText string) map[string]use {
	s, ctx, in := store{t, c.Client()}, t.Context(), "/uses"+inKey+"/"
	s.put(in+"purged", "1")
	s.put(in+"purged", "2")
	restored, reverted := s.put(in+"restored", "1"), s.put(in+"reverted", "1")
	for _, key := range []string{"restored", "reverted", "edited", "deleted"} {
		s.put(in+key, "2")
	}
	id, lease := s.lease()
	s.put(in+"leased", "", client.WithLease(id))
	bucket := fmt.Sprint(crc32.ChecksumIEEE([]byte(inText)))
	s.bucket("deleted-"+bucket, &kvpb.BucketSettings{})
	must.OK(t, s.Retain(ctx, in+"removed/", 2, 0))
	must.In(t).Get(s.SetQuota(ctx, in+"removed/", client.QuotaAmounts{Keys: 1}))
	changes := []*client.AuthChange{
		client.AddRole("granted" + inText), client.AddRole("deleted" + inText), client.AddRole("revoked" + inText),
		client.GrantSpan("revoked"+inText, client.MayRead, client.Key(in+"k")),
	}
	for _, user := range []string{"promoted", "limited", "renewed", "deleted"} {
		changes = append(changes, client.AddUser(&client.Login{Name: user + inText}))
	}
	must.In(t).Get(s.ChangeUsers(ctx, changes...))
	t.Cleanup(must.In(t).Get(nats.Connect(c.URLs[0], nats.Name("closed"+inText), nats.NoReconnect(), nats.Timeout(patience))).Close)
	var connection string
	waittest.Until(t, "the connection in the list of clients", func() bool {
		for _, one := range must.In(t).Get(s.Clients(ctx, &kvpb.ClientsRequest{Limit: 100})).GetConnections() {
			if one.GetName() == "closed"+inText {
				connection = one.GetId()
			}
		}
		return connection != ""
	})
	added := "added" + inText
	return map[string]use{
		"/keys":          {query: query("prefix", in)},
		"/locks":         {query: query("prefix", in)},
		"/live":          {query: query("prefix", in)},
		"/roles":         {query: query("role", "revoked"+inText)},
		"/key":           {query: query("key", in+"edited")},
		"/edit":          {query("key", in+"edited"), []string{"value", "3"}},
		"/delete":        {query: query("key", in+"deleted")},
		"/history":       {query: query("key", in+"restored", "revision", fmt.Sprint(restored))},
		"/undo":          {query: query("key", in+"reverted", "revision", fmt.Sprint(reverted))},
		"/purge":         {query: query("key", in+"purged")},
		"/release":       {query: query("key", s.contend(in+"released", "holder"))},
		"/revoke-lease":  {query: "id=" + lease},
		"/add-user":      {"", []string{"name", added, "no-password", "on"}},
		"/set-roles":     {query("user", "promoted"+inText), []string{"roles", "on"}},
		"/set-login":     {query("user", "renewed"+inText), []string{"no-password", "", "password", "new", "repeated", "new"}},
		"/set-limits":    {query("user", "limited"+inText), []string{"rate", "5"}},
		"/delete-user":   {query: query("user", "deleted"+inText)},
		"/close":         {query: query("id", connection)},
		"/add-role":      {"", []string{"name", added}},
		"/grant":         {query("role", "granted"+inText), []string{"key", "/" + added + "/"}},
		"/revoke-access": {query: query("role", "revoked"+inText, "key", in+"k")},
		"/delete-role":   {query: query("role", "deleted"+inText)},
		"/set-bucket":    {"", []string{"name", "added-" + bucket}},
		"/delete-bucket": {query: "name=deleted-" + bucket},
		"/set-rule":      {"", []string{"prefix", "/" + added + "/", "versions", "2"}},
		"/remove-rule":   {query: query("prefix", in+"removed/")},
		"/set-quota":     {"", []string{"prefix", "/" + added + "/", "keys", "2"}},
		"/remove-quota":  {query: query("prefix", in+"removed/")},
	}
}
