package cli_test

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

func TestCommandsOfScripts(t *testing.T) {
	cluster, ctx := kvorumtest.Start(t), waittest.Context(t)
	t.Setenv("KVORUM_SERVER", cluster.URL())
	c := cluster.Client()
	start := func(line string, out io.Writer) <-chan int {
		code := make(chan int, 1)
		go func() { code <- cli.Main(ctx, strings.Fields(line), cli.Streams{Out: out, Err: io.Discard}) }()
		return code
	}
	must.In(t).Get(c.Put(ctx, "/state", []byte("running")))
	must.In(t).Get(c.Put(ctx, "/beat", nil, client.WithTTL(time.Hour)))
	for range 3 {
		lease := must.In(t).Get(c.GrantLease(ctx, time.Hour)).ID
		must.In(t).Get(c.Put(ctx, fmt.Sprintf("/l/slots/%016x", uint64(lease)), []byte("limit=2"), client.WithLease(lease)))
	}
	for _, want := range []struct {
		line string
		code int
		out  string
	}{
		{"wait /state", 0, ""}, {"wait /state running", 0, ""}, {"wait --gone /none", 0, ""}, {"wait --gone /state running", cli.ExitUsage, ""},
		{"ttl /state", 0, "never\n"}, {"ttl /beat", 0, `(1h0|\d+)m.*s\n`}, {"ttl /none", cli.ExitNo, ""},
		{"ttl /state -o json", 0, `\{.*"ttl":"0s","left":null,.*\}\n`},
		{"lock --list /l -o json", 0, `(\{"key":.*,"state":"holds"\}\n){2}\{"key":.*,"state":"waits"\}\n`},
	} {
		var out strings.Builder
		if code := <-start(want.line, &out); code != want.code || !regexp.MustCompile("^"+want.out+"$").MatchString(out.String()) {
			t.Errorf("%s: exit %d, %q", want.line, code, &out)
		}
	}

	waiting := map[string]<-chan int{}
	for _, line := range []string{"wait /new", "wait /state done", "wait --gone /beat"} {
		waiting[line] = start(line, io.Discard)
		waittest.Until(t, "the timeout of "+line, func() bool { // the first read can time out too
			code := <-start(line+" --timeout 200ms", io.Discard)
			if code == cli.ExitOK {
				t.Fatalf("%s has not waited", line)
			}
			return code == cli.ExitNo
		})
	}
	must.In(t).Get(c.Txn().Then(client.Put("/new", nil), client.Put("/state", []byte("done")), client.Delete("/beat")).Commit(ctx))

	for _, line := range []string{"watch --initial /state", "elect --follow /nobody"} {
		r, w, err := os.Pipe()
		must.OK(t, err)
		defer w.Close()
		waiting[line] = start(line, w)
		must.In(t).Get(bufio.NewReader(r).ReadString('\n'))
		must.OK(t, r.Close())
	}
	for line, ended := range waiting {
		if code := <-ended; code != cli.ExitOK || ctx.Err() != nil {
			t.Errorf("%s: exit %d, %v", line, code, ctx.Err())
		}
	}
}
