package conformance

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/hub/hubtest"
)

// vectors has a key for each rule of the encoding, and pairs of keys and of values that a wrong
// encoding confuses.
var vectors = []struct{ key, value string }{
	{"a/token", ""}, {"/a/token", "\x00"}, {"/~/a/token", "\xe9"}, {"/~", "é"}, {"~", "\ufeffa byte order mark"},
	{"/~x/~", "\ufffd"}, {"/", "\r\n"}, {"//k//", `"\`}, {"/k/a.b c/*/>/%2E", "\xed\xa0\x80"}, {"é/€😀", "😀"},
	{"/\xe9", "1"}, {"/é", "2"}, {"\ufeff/k", "3"}, {"\x00", "4"}, {"\xff\xff", "5"}, {"/\xed\xb3\xa9", "6"}, {"/é\xff😀", "7"},
	{strings.Repeat("/d", 16), "fits"}, {strings.Repeat("/d", 17), "\xff"}, {strings.Repeat("k", 4096), "longest"},
	{"/" + strings.Repeat("k", 1024), "fits"}, {"/" + strings.Repeat("k", 1025), "\ufeff"},
}

func keysAndValues(s *scene) error {
	const note = " 100%41 é\r\nKv-Ttl: 1s "
	d, _ := s.connect()
	watch, _ := s.open(d, command{Op: "watch", Revision: s.put("/start", "")})
	for _, v := range vectors {
		key, value := []byte(v.key), []byte(v.value)
		s.ok(d.do(command{Op: "put", Key: key, Value: value, Note: note, TTL: longTTL + 0.25}))
		stored, err := s.admin.Get(s.ctx, v.key)
		if err != nil || !bytes.Equal(stored.Value, value) || stored.Note != note || stored.TTL != duration(longTTL+0.25) {
			return fmt.Errorf("the put of %q stored %+v (%w)", key, stored, err)
		}
		want := fmt.Sprint([]entry{entryOf(stored)})
		for what, r := range map[string]reply{"get": d.do(command{Op: "get", Key: key}), "watch": watch.next()} {
			if got := fmt.Sprint(r.Entries); got != want {
				return fmt.Errorf("the %s of %q returns %s, want %s: %s", what, key, got, want, r.Message)
			}
		}
	}
	if err := s.sameEntries("the list", d.do(command{Op: "list"}), ""); err != nil {
		return err
	}
	for _, v := range vectors {
		deleted := s.ok(d.do(command{Op: "delete", Key: []byte(v.key)})).Succeeded
		if left := s.ok(d.do(command{Op: "get", Key: []byte(v.key)})).Entries; !deleted || len(left) > 0 {
			return fmt.Errorf("the delete of %q returns %t, and leaves %v", v.key, deleted, left)
		}
	}
	return nil
}

// sameEntries compares a list or a snapshot with the store.
func (s *scene) sameEntries(what string, r reply, prefix string) error {
	var want []entry
	for _, kv := range s.list(prefix) {
		want = append(want, entryOf(kv))
	}
	if r.Error != "" || fmt.Sprint(r.Entries) != fmt.Sprint(want) {
		return fmt.Errorf("%s has %v, want %v: %s", what, r.Entries, want, r.Message)
	}
	return nil
}

func errorKinds(s *scene) error {
	d, _ := s.connect()
	key, revision := []byte("/k"), s.put("/k", "")
	var failures []error
	for _, c := range []struct {
		kind string
		cmd  command
	}{
		{"bad_key", command{Op: "put"}},
		{"bad_key", command{Op: "put", Key: bytes.Repeat(key, 3000)}},
		{"too_large", command{Op: "put", Key: key, Value: make([]byte, 2<<20)}},
		{"too_large", command{Op: "put", Key: key, Value: make([]byte, 8<<20)}},
		{"too_large", command{Op: "put", Key: key, Note: strings.Repeat("n", 257)}},
		{"bad_request", command{Op: "put", Key: key, TTL: 0.001}},
		{"bad_request", command{Op: "lock", Key: key, TTL: 0.001}},
		{"compare_failed", command{Op: "put", Key: key, IfRevision: new(int64)}},
		{"compare_failed", command{Op: "put", Key: bytes.Repeat(key, 20), IfRevision: &revision}},
		{"duplicate_key", command{Op: "swap", Keys: [][]byte{key, key}, Revision: revision}},
	} {
		r := d.do(c.cmd)
		failures = append(failures, expect(c.cmd.Op, r, c.kind))
		if r.MaybeApplied {
			failures = append(failures, fmt.Errorf("%s has an unknown outcome", c.kind))
		}
	}
	if next := s.put("/k", ""); next != revision+1 {
		failures = append(failures, errors.New("a refused request has changed the store"))
	}
	return errors.Join(failures...)
}

// lostReply loses the reply to a put's first attempt.
func lostReply(s *scene) error {
	d, p := s.connect()
	s.ok(d.do(command{Op: "get", Key: []byte("/k")}))
	p.setDrop(isReply)
	put := d.send(command{Op: "put", Key: []byte("/k")})
	waittest.Until(s.t, "a second attempt", func() bool { return p.sent("kv.put.k") > 1 })
	p.setDrop(nil)
	r := s.ok(put.next())
	if stored := s.list("/k")[0]; stored.Version != 1 || stored.ModRevision != r.Revision {
		return fmt.Errorf("one put at revision %d was applied as %+v", r.Revision, stored)
	}
	return nil
}

// unknownWrite loses all replies, until a put that has failed turns out to be applied.
func unknownWrite(s *scene) error {
	p := startProxy(s.t, s.cluster.URLs)
	d := s.connectTo(command{Servers: p.urls[0], Timeout: 1})
	p.setDrop(isReply)
	for attempt := 0; ; attempt++ {
		key := fmt.Sprintf("/k/%d/", attempt)
		r := d.do(command{Op: "put", Key: []byte(key)})
		if len(s.list(key)) == 0 {
			continue
		}
		if !r.MaybeApplied {
			return fmt.Errorf("a put was applied, and its error %q says that it was not", r.Error)
		}
		return expect("a put without a reply", r, "timeout")
	}
}

// behindHub uses a stock NATS server in operator mode, which has a subject prefix and a lower limit
// for messages.
func behindHub(s *scene) error {
	stores := []hubtest.Store{{Cluster: s.cluster, Prefix: "eu"}}
	hub := hubtest.Start(s.t, hubtest.Options{Stores: stores, Servers: 1, Operator: true, Config: "max_payload: 1MB"})
	d := s.connectTo(command{Servers: hub.URL(hubtest.App), SubjectPrefix: "eu", Creds: hub.Creds(hubtest.App)})
	watch, _ := s.open(d, command{Op: "watch", Key: []byte("/k/"), Revision: s.put("/start", "")})
	lock, _ := s.open(d, command{Op: "lock", Key: []byte(lockName), TTL: longTTL})
	s.ok(d.do(command{Op: "fenced", Target: lock.id, Key: []byte("/k/fenced")}))
	for i := range 3 { // The list needs several pages.
		s.put(fmt.Sprint("/big/", i), strings.Repeat("x", 400<<10))
	}
	if listed := d.do(command{Op: "list", Key: []byte("/big/")}); len(listed.Entries) != 3 {
		return fmt.Errorf("the list has %d keys, want 3: %s", len(listed.Entries), listed.Message)
	}
	return errors.Join(
		s.sameEntries("the change", watch.next(), "/k/"),
		expect("a put above the hub's limit", d.do(command{Op: "put", Key: []byte("/k/big"), Value: make([]byte, 1<<20)}), "too_large"),
		expect("the release", d.stop(lock), ""),
	)
}
