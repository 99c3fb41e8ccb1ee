package cli_test

import (
	"bytes"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/relay"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
)

func TestIncr(t *testing.T) {
	cluster := kvorumtest.Start(t)
	ctx, c := t.Context(), cluster.Client()
	for _, step := range []struct {
		before, args  string // before: the value, "" for none
		code          int
		after, stderr string
	}{
		{"", "", 0, "1", ""},
		{"", "-3 --note n", 0, "-3", ""},
		{"7\n", "0", 0, "7", ""},
		{"010\r\n", "010", 0, "20", ""},
		{"9223372036854775806", "1", 0, "9223372036854775807", ""},
		{"9223372036854775807", "1", 1, "9223372036854775807", "exceed 64 bits"},
		{"-2", "-9223372036854775807", 1, "-2", "exceed 64 bits"},
		{"1", "-1 --bound 0", 0, "0", ""},
		{"0", "-1 --bound 0", 3, "0", "would cross the bound 0"},
		{"0", "-5 --bound -5", 0, "-5", ""},
		{"2", "--bound 2", 3, "2", "would cross the bound 2"},
		{"2", "--ttl 1h", 0, "3", ""},
		{"2", "--ttl 1h --renew", 0, "3", ""},
		{"2", "--ttl 0s", 2, "2", "want more than 0"},
		{"2", "--renew", 2, "2", "needs --ttl"},
		{"1.5", "1", 1, "1.5", "not a decimal integer"},
		{"\n", "1", 1, "\n", "not a decimal integer"},
		{"1", "1.5", 2, "1", "want a decimal integer"},
	} {
		must.In(t).Get(c.Delete(ctx, "/n"))
		if step.before != "" {
			must.In(t).Get(c.Put(ctx, "/n", []byte(step.before)))
		}
		code, stdout, stderr := run(t, "", append([]string{"--server", cluster.URL(), "incr", "/n"}, strings.Fields(step.args)...)...)
		after := string(must.In(t).Get(c.Get(ctx, "/n")).Value)
		if code != step.code || after != step.after || code == 0 && stdout != after+"\n" || !contains(stderr, step.stderr) {
			t.Errorf("%+v: exit code %d, value %q, stdout %q, stderr %q", step, code, after, stdout, stderr)
		}
	}

	for _, expiry := range []client.WriteOption{client.WithTTL(time.Hour), client.WithLease(must.In(t).Get(c.GrantLease(ctx, time.Hour)).ID)} {
		must.In(t).Get(c.Put(ctx, "/n", []byte("1"), expiry))
		before := must.In(t).Get(c.Get(ctx, "/n"))
		run(t, "", "--server", cluster.URL(), "incr", "/n", "--note", "why")
		if after := must.In(t).Get(c.Get(ctx, "/n")); string(after.Value) != "2" || after.TTL != before.TTL || after.Lease != before.Lease || after.Note != "why" {
			t.Errorf("%+v became %+v", before, after)
		}
	}
}

func TestIncrWithAnIDAddsOnce(t *testing.T) {
	t.Parallel()
	cluster := kvorumtest.Start(t)
	for _, step := range []struct{ id, sum string }{{"a", "1\n"}, {"b", "2\n"}, {"a", "1\n"}, {"c", "3\n"}} {
		_, stdout, _ := run(t, "", "--server", cluster.URL(), "incr", "/n", "--id", step.id)
		must.Equal(t, stdout, step.sum)
	}
}

func TestIncrWithoutAnswer(t *testing.T) {
	t.Parallel()
	cluster := kvorumtest.Start(t)
	var dropped atomic.Bool
	r := relay.StartFiltered(t, strings.TrimPrefix(cluster.NodeURL(0), "nats://"), relay.Link{}, relay.Filter{Pass: func(_ *relay.Conn, d relay.Direction, frame []byte) bool {
		if d == relay.Up && bytes.Contains(frame, []byte("PUB kv.put.")) {
			dropped.Store(true)
			return false
		}
		return true
	}})
	var code int
	var stderr string
	waittest.Until(t, "an attempt gets as far as the addition", func() bool {
		code, _, stderr = run(t, "", "--server", r.Address, "--timeout", "1s", "incr", "n")
		return dropped.Load()
	})
	if code != 1 || !strings.Contains(stderr, "may have taken effect") {
		t.Errorf("exit code %d, stderr %q", code, stderr)
	}
}

// The sum reveals the value.
func TestIncrNeedsPermissionToRead(t *testing.T) {
	t.Parallel()
	e := newEditor(t, kvorumtest.User("alice", "alice", "/own/"))
	e.as("root").do("role grant alice write /n", "put /n 5")
	e.as("alice").expect("incr /n", 1, `permission_denied: "alice" may not read "/n"`)
	must.Equal(t, e.keys(), "/n=5")
}
