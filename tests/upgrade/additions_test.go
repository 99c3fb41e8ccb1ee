package upgrade

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// While any member has 0.9.0, puts have that release's effects under either leader, and the new fields are refused
// before they reach the log. They work once the last member is upgraded.
func TestPutsAcrossTheUpgrade(t *testing.T) {
	released := harness.OldRelease(t, 9)
	c := harness.StartFrom(t, released, harness.Options{OwnUsers: true})
	c.AwaitVersion(len(c.Nodes), uint64(capability.Additions)-1)
	p := &puts{t: t, c: c, released: released}
	bucket := &kvpb.BucketSetRequest{Name: "b", Settings: &kvpb.BucketSettings{AllowTtl: true, History: 9}}
	must.OK(t, c.Client().Call(waittest.Context(t), api.SubjectBucketSet, bucket, new(kvpb.BucketResponse)))

	harness.RestartFrom(harness.Bin(), c.Nodes[0])
	p.check(0, api.KindUnavailable)
	p.check(1, api.KindBadRequest)

	harness.RestartFrom(released, c.Nodes[0])
	p.check(0, api.KindBadRequest)

	for _, node := range c.Nodes {
		harness.RestartFrom(harness.Bin(), node)
	}
	c.AwaitVersion(len(c.Nodes), roster.Version)
	p.check(0, "")
}

// puts checks what cluster version 10 changes about puts.
type puts struct {
	t        *testing.T
	c        *harness.Cluster
	released string
	round    int // makes the keys and message ids of each check unique
}

// check runs all checks under a leader. refusal is its error for a new field, or empty if the cluster has version 10.
func (p *puts) check(leader int, refusal api.Kind) {
	p.round++
	p.t.Logf("round %d: leader %d, refusal %q", p.round, leader, refusal)
	cl := p.c.Client()
	p.c.Until("the leader to move", func(ctx context.Context) bool {
		return cl.MoveLeader(ctx, p.c.Nodes[leader].Name) == nil && p.c.Leader() == leader
	})
	p.newFields(leader, refusal)
	p.incr(refusal == "")
	p.neverExpires(refusal == "")
	p.repeatWithoutUsers(refusal == "")
	p.c.CompareDigests()
	for _, node := range p.c.Nodes {
		must.Equal(p.t, node.Running(), true)
	}
}

func (p *puts) key(name string) string { return fmt.Sprintf("%s%d", name, p.round) }

// kvorum runs the command line in a folder of programs, and returns all that it prints.
func (p *puts) kvorum(programs string, args ...string) (string, error) {
	args = append([]string{"--server", strings.Join(p.c.URLs, ","), "--timeout", "1m"}, args...)
	out, err := exec.CommandContext(waittest.Context(p.t), filepath.Join(programs, "kvorum"), args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, out)
	}
	return strings.TrimSpace(string(out)), err
}

func (p *puts) newFields(leader int, refusal api.Kind) {
	conn := p.c.ClientOf(leader).Conn() // another node may still send writes to the former leader
	txn := func(body string) *nats.Msg { return &nats.Msg{Subject: api.SubjectTxn, Data: []byte(body)} }
	for _, m := range []*nats.Msg{
		{Subject: api.SubjectPut + "new", Header: nats.Header{api.HeaderAdd: {"0"}}},
		txn(`{"then":[{"put":{"key":"/new","add":1,"bound":9}}]}`),
		txn(`{"then":[{"put":{"key":"/new","value":"1"}}],"else":[{"txn":{"else":[{"put":{"key":"/new","add":1}}]}}]}`),
		txn(`{"then":[{"put":{"key":"/new","value":"1","own_ttl":"-1ms"}}]}`),
	} {
		var kind api.Kind
		p.c.Until("the leader's answer", func(ctx context.Context) bool {
			reply, err := conn.RequestMsgWithContext(ctx, m)
			if err != nil {
				return false
			}
			kind = api.Kind(reply.Header.Get(api.HeaderError))
			return kind != api.KindNoLeader && kind != api.KindTimeout
		})
		must.Equal(p.t, kind, refusal)
	}
	_, err := p.c.Client().Get(waittest.Context(p.t), "/new")
	must.Equal(p.t, err == nil, refusal == "")
}

// incr checks that both command lines count, that bad values are refused, and that the options of an addition name what they need.
func (p *puts) incr(upgraded bool) {
	key := p.key("/count")
	for i, programs := range []string{harness.Bin(), p.released, harness.Bin()} {
		must.Equal(p.t, must.In(p.t).Get(p.kvorum(programs, "incr", key)), strconv.Itoa(i+1))
	}
	for _, value := range []string{"", "1.5", "9223372036854775807"} {
		must.In(p.t).Get(p.c.Client().Put(waittest.Context(p.t), "/full", []byte(value)))
		if out, _ := p.kvorum(harness.Bin(), "incr", "/full"); !strings.Contains(out, "64 bits: put a number") {
			p.t.Errorf("incr of %q: %s", value, out)
		}
	}
	for _, option := range []string{"--bound=9", "--id=" + key} {
		p.needsUpgrade(upgraded, "incr", key, option)
	}
}

// needsUpgrade checks that a line of today's command line works only in an upgraded cluster, and otherwise says so.
func (p *puts) needsUpgrade(upgraded bool, args ...string) {
	out, err := p.kvorum(harness.Bin(), args...)
	if upgraded {
		must.OK(p.t, err)
	} else if err == nil || !strings.Contains(out, "needs cluster version 10: upgrade all nodes") {
		p.t.Errorf("%v: %s", args, out)
	}
}

func (p *puts) neverExpires(upgraded bool) {
	ctx, cl, key := waittest.Context(p.t), p.c.Client(), p.key("/b/k")
	put := &kvpb.BucketWriteRequest{Key: []byte(key), Value: []byte("1"), TtlMillis: -1}
	must.OK(p.t, cl.Call(ctx, api.SubjectBucketWrite, put, new(kvpb.BucketWriteResponse)))
	p.needsUpgrade(upgraded, "cp", key, key+"-copy")
	must.In(p.t).Get(cl.Put(ctx, key, []byte("2"), client.KeepLease()))
	must.Equal(p.t, must.In(p.t).Get(cl.GetAt(ctx, key, client.Moment{})).NeverExpires, upgraded)
}

// repeatWithoutUsers repeats a user's put after the last user was deleted.
func (p *puts) repeatWithoutUsers(upgraded bool) {
	password := filepath.Join(p.t.TempDir(), "password")
	must.OK(p.t, os.WriteFile(password, []byte("root's password"), 0o600))
	put := []string{"put", p.key("/once"), "1", "--id", p.key("once")}
	asRoot := []string{"--user", "root", "--password-file", password}
	run := func(args ...string) (out string) { // each node learns of a change of the users by itself
		p.c.Until(strings.Join(args, " "), func(context.Context) bool {
			var err error
			out, err = p.kvorum(p.released, args...)
			return err == nil
		})
		return out
	}
	run("auth", "enable", "--password-file", password)
	first := run(append(put, asRoot...)...)
	run(append(asRoot, "auth", "disable")...)
	run("user", "delete", "root")
	must.Equal(p.t, run(put...) == first, upgraded)
}
