// Package upgrade tests that what was written for the previous release keeps
// working, and that the data of every release opens. It builds the releases' programs from the repository's
// history, and runs them and their requests against today's cluster. They must
// get the same answers as from their own cluster.
package upgrade

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// single is a cluster of one node, whose revisions follow from what it is asked.
func single(t *testing.T, programs string) *harness.Cluster {
	return harness.StartFrom(t, programs, harness.Options{Nodes: 1, Fanouts: 1})
}

// Each command line prints the same, and ends with the same code, whichever of
// the two versions the command line and the cluster are of. What goes to stderr is
// for people and may become better.
func TestCommands(t *testing.T) {
	released := harness.PreviousRelease(t)
	run := func(programs, cluster string) (printed []string) {
		c := single(t, cluster)
		for _, line := range lines(t, "commands") {
			pipe, args, piped := strings.Cut(line, " | ")
			if !piped {
				pipe, args = "true", line
			}
			name, rest, _ := strings.Cut(args, " ")
			cmd := exec.Command("bash", "-o", "pipefail", "-c", fmt.Sprintf("%s | %s %s --timeout 30s %s", pipe, filepath.Join(programs, "kvorum"), name, rest))
			cmd.Env = append(os.Environ(), "KVORUM_SERVER="+c.URLs[0])
			out, _ := cmd.Output() // its code is compared
			printed = append(printed, fmt.Sprintf("%s\nexit code %d", added.ReplaceAll(out, nil), cmd.ProcessState.ExitCode()))
			if name == "compact" {
				published(c, c.Client())
			}
		}
		return printed
	}
	want := run(released, released)
	for _, now := range []struct{ name, programs, cluster string }{
		{"today's, at a released cluster", harness.Bin(), released},
		{"the released, at today's cluster", released, harness.Bin()},
		{"today's, at today's cluster", harness.Bin(), harness.Bin()},
	} {
		got := run(now.programs, now.cluster)
		for i, line := range lines(t, "commands") {
			if got[i] != want[i] {
				t.Errorf("kvorum %s\n%s prints\n%s\nwant\n%s", line, now.name, got[i], want[i])
			}
		}
	}
}

// Each message gets the same answer, headers and body.
func TestRequests(t *testing.T) {
	released := harness.PreviousRelease(t)
	run := func(programs string) (answers []string) {
		c := single(t, programs)
		cl := c.Client()
		for _, line := range lines(t, "requests") {
			subject, rest, _ := strings.Cut(line, "|")
			header, body, _ := strings.Cut(rest, "|")
			m := &nats.Msg{Subject: strings.TrimSpace(subject), Header: nats.Header{}, Data: []byte(strings.TrimSpace(body))}
			if name, value, ok := strings.Cut(header, ":"); ok {
				m.Header[strings.TrimSpace(name)] = []string{strings.TrimSpace(value)}
			}
			if strings.HasPrefix(m.Subject, "kv.history") || strings.HasPrefix(m.Subject, "kv.sync") {
				published(c, cl)
			}
			reply, err := cl.Conn().RequestMsg(m, time.Minute)
			if err != nil {
				answers = append(answers, err.Error())
				continue
			}
			answers = append(answers, render(reply))
		}
		return answers
	}
	want, got := run(released), run(harness.Bin())
	for i, line := range lines(t, "requests") {
		if got[i] != want[i] {
			t.Errorf("%s\nis answered\n%s\nwant\n%s", line, got[i], want[i])
		}
	}
}

// published waits until the fan-out, which answers by what it has published, is not behind the store.
func published(c *harness.Cluster, cl *client.Client) {
	c.Until("the fan-out to have everything", func(ctx context.Context) bool {
		now, err1 := cl.Status(ctx)
		s, err2 := cl.Sync(ctx, client.All())
		return err1 == nil && err2 == nil && s.Published.Revision >= now.Revision && s.Compacted >= now.Compacted
	})
}

// varying are the headers, and epoch the parts of a body, that differ from run to
// run: they depend on elections and on time. Messages of errors are for people and
// may become better.
var (
	varying = []string{api.HeaderTerm, api.HeaderEpoch, api.HeaderSequence, "Nats-Service-Error", api.HeaderTime, api.HeaderAuthor, api.HeaderClusterUID}
	epoch   = regexp.MustCompile(`"(epoch|term)":"[^"]*"`)
)

// added matches the fields that replies have gained since the releases.
var added = regexp.MustCompile(`,"(cluster_uid|cluster_version|time|author|next_entry)":"[^"]*"`)

// render writes an answer down without what varies.
func render(m *nats.Msg) string {
	var out bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(m.Header)) {
		if !slices.Contains(varying, name) {
			fmt.Fprintf(&out, "%s: %s\n", name, m.Header[name])
		}
	}
	if m.Header.Get(api.HeaderError) == "" {
		out.Write(epoch.ReplaceAll(added.ReplaceAll(m.Data, nil), nil))
	}
	return out.String()
}

// Every flag of the previous release is still there.
func TestFlags(t *testing.T) {
	released := harness.PreviousRelease(t)
	flag := regexp.MustCompile(`(?m)^ +(?:-\w, )?(--[a-z-]+)`)
	help := func(programs string, args []string) []string {
		out, _ := exec.Command(filepath.Join(programs, args[0]), append(args[1:], "--help")...).CombinedOutput()
		flags := flag.FindAllString(string(out), -1)
		if _, global, ok := strings.Cut(string(out), "Global flags: --"); ok { // only their names: kvorum --help describes them
			names := strings.Fields(strings.ReplaceAll("--"+global, ";", ""))
			described, _ := exec.Command(filepath.Join(programs, args[0]), "--help").CombinedOutput()
			for _, match := range flag.FindAllStringSubmatch(string(described), -1) {
				if slices.Contains(names, match[1]) {
					flags = append(flags, match[0])
				}
			}
		}
		return flags
	}
	for _, program := range []string{"kvorum-node", "kvorum-watch", "kvorum-etcd", "kvorum dev", "kvorum put", "kvorum get", "kvorum del", "kvorum list", "kvorum txn", "kvorum watch", "kvorum history", "kvorum lease", "kvorum lock", "kvorum elect", "kvorum compact", "kvorum status"} {
		args := strings.Fields(program)
		before, now := help(released, args), help(harness.Bin(), args)
		if len(before) == 0 {
			t.Errorf("%s: the released program tells of no flags", program)
		}
		for _, f := range before {
			if !slices.ContainsFunc(now, func(g string) bool { return strings.TrimSpace(g) == strings.TrimSpace(f) }) {
				t.Errorf("%s no longer takes %s", program, strings.TrimSpace(f))
			}
		}
	}
}

// lines are those of a file that are no comments.
func lines(t *testing.T, name string) []string {
	t.Helper()
	b := must.ReadFile(t, filepath.Join("testdata", name))
	return slices.DeleteFunc(strings.Split(strings.TrimSpace(string(b)), "\n"), func(l string) bool { return strings.HasPrefix(l, "#") })
}
