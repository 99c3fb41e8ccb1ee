package cli_test

import (
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/kvorumtest"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
	"github.com/kvorum/kvorum/tools/kvorum/internal/shell"
)

func TestCommandsKeepTheirArguments(t *testing.T) {
	t.Setenv(programVariable, "1") // for the supervisor
	c := kvorumtest.Start(t)
	must.In(t).Get(c.Client().Put(t.Context(), "/a/k", []byte("v")))
	const refusal = "follows the command echo: put kvorum's flags first"
	for line, want := range map[string]struct {
		code           int
		stdout, stderr string
	}{
		"lock /l echo shop --timeout 5m -o json":        {2, "", "--timeout " + refusal},
		"lock /l echo --help":                           {2, "", refusal},
		"lock /l echo -x":                               {2, "", refusal},
		"lock /l echo --ttl=5s -- a":                    {2, "", refusal},
		"exec /a/ echo --wait 1s":                       {2, "", refusal},
		"exec --restart /a/ echo --keep-case -- a":      {2, "", refusal},
		"register /k two words --ttl 5s":                {2, "", "got 3 arguments"},
		"watch /a/ /b/ --limit 1":                       {2, "", "got 2 arguments"},
		"exec /a/ /b/ --wait 1s":                        {2, "", "COMMAND is missing"},
		"lock /l --ttl 1m -- echo shop --timeout 5m --": {0, "shop --timeout 5m --\n", ""},
		"lock --ttl 1m /l --wait 1m echo a -5 -":        {0, "a -5 -\n", ""},
		"exec --restart /a/ /a --wait 1m -- echo -o x":  {0, "-o x\n", ""},
		"lock --ttl 1m /l echo a -- -o":                 {2, "", "the command echo would not get its --"},
		"lock --ttl 1m -- env echo a":                   {2, "", "NAME is missing before --"},
		"register /k -- env echo a":                     {2, "", "VALUE is missing before --"},
		"put /k v --note --prev":                        {2, "", "--note has no value before --prev"},
		"lock --list -- /l":                             {3, "", ""},
	} {
		code, stdout, stderr := run(t, "", append([]string{"--server", c.URL()}, strings.Fields(line)...)...)
		if code != want.code || stdout != want.stdout || !strings.Contains(stderr, want.stderr) || strings.Contains(stderr, "warning") {
			t.Errorf("kvorum %s: exit code %d\nstdout %q\nstderr %q", line, code, stdout, stderr)
		}
	}
}

func TestEmptyArgumentSelectsNoDefault(t *testing.T) {
	url := fake(t)
	for _, args := range [][]string{{"import", "nats-kv", ""}, {"export", "nats-kv", "", "b"}, {"user", "limit", "--rate", "1", ""}} {
		code, _, stderr := run(t, "", append(args, "--server", url)...)
		if code != cli.ExitUsage || !strings.Contains(stderr, "is empty: give it a value") {
			t.Errorf("%q: exit code %d, %q", args, code, stderr)
		}
	}
}

// everyUse has valid command lines. An argument in <> is tried empty. One that is not marked, such as
// the VALUE of put, means just that when it is empty. The flags of a command are tried on its first line.
var everyUse = []string{
	"put </a/k> v", "get </a/k>", "get --prefix </a/>", "edit </a/k>", "del </gone>", "del --dry-run --prefix </a/>", "list </a/>",
	"incr </n> <1>", "txn <{}>", "watch </a/>", "watch --prefix </a>", "watch /a/ -- <true>", "history </a/>", "history --prefix </a>",
	"ttl </a/k>", "wait </a/k>", "wait --gone </gone>",
	"log </a/>", "log --prefix </a>", "diff <1> <2>", "revert --dry-run --to 2 </a/>", "revert --dry-run --to 2 --prefix </a>",
	"undo --dry-run <2> </a/>", "mv --dry-run </a/> </c/>", "cp --dry-run </a/k> </c/k>",
	"retain --versions 2 </a/>", "retain </a/>", "retain --remove </a/>", "retain --purge </a/>",
	"apply <source> </b/>", "dump </a/> <out>", "sync --once </a/> <out>", "exec --restart </a/> -- <true>", "rollout </r/>",
	"lease <grant> <1m>", "lease revoke <0000000000000007>", "lease keepalive <0000000000000007>", "lease info <0000000000000007>",
	"lock </l> -- <true>", "lock --limit 2 </l> -- true", "lock --no-wait </l> -- true", "lock --list </l>", "elect </l>", "elect </l> v",
	"register </r> v -- <true>", "status", "top", "clients <list>", "clients close <node-1:1>", "du </a/>",
	"member <list>", "member remove <none>", "member promote <none>", "member update --peer-address a:1 <none>",
	"quota <set> --keys 9 </q/>", "quota remove </q/>", "move-leader <node-1>", "compact <1>", "defrag <node-1>",
	"nats-config --account A --keep-jetstream --link-timeout 3s <a:1>",
	"snapshot <save> <backup>", "snapshot save --follow <backups>", "snapshot status <backup>", "snapshot list <backup>", "snapshot verify <backup>",
	"import <etcd> <none> <backup>", "import nats-kv <$URL> <b>", "export <etcd> <snapshot>",
	"export nats-kv <$URL> <b>", "auth <status>", "auth apply <users.yaml>",
	"user <list>", "user show <u>", "user add --no-password <v>", "user passwd --no-password <u>", "user grant <u> <r>", "user revoke <u> <r>",
	"user limit --rate 9 <u>", "user delete <v>", "user key <key>",
	"role <grant> <r> <read> </a>", "role grant --prefix r read </a>", "role grant --to b r read </a>", "role show <r>", "role add <s>",
	"role revoke <r> </a>", "role revoke --prefix r </a>", "role revoke --to b r </a>", "role delete <s>",
	"cert <node> <n>", "cert gateway <g>", "cert user <u>", "cert ensure <node=n>", "cert revoke <u>", "cert show <certs/ca.crt>",
	"dev --client-port 0 --etcd-port 0 --console-port 0", "completion <bash>", "version",
}

// stopAtWarning is a stderr that ends the command at a warning, before it acts.
type stopAtWarning struct{ listener }

type warned struct{}

func (w *stopAtWarning) Write(p []byte) (int, error) {
	if strings.HasPrefix(string(p), "kvorum: warning: ") {
		panic(warned{})
	}
	return w.listener.Write(p)
}

// silent reports whether a command line is accepted without a warning.
func silent(t *testing.T, args []string) (is bool) {
	defer func() {
		if r := recover(); r != nil && r != (warned{}) {
			panic(r)
		}
	}()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var stderr stopAtWarning
	code := cli.Main(ctx, args, cli.Streams{In: strings.NewReader(""), Out: io.Discard, Err: &stderr})
	return code == cli.ExitOK || len(stderr.text) == 0 || ctx.Err() != nil
}

func TestEmptyVariablesAreNotSilent(t *testing.T) {
	c := kvorumtest.Start(t)
	t.Setenv(programVariable, "1")
	t.Setenv("KVORUM_SERVER", c.URL())
	t.Setenv("EDITOR", "true")
	t.Chdir(t.TempDir())
	must.OK(t, os.Mkdir("source", 0o700))
	must.WriteFile(t, "source/k", "v")
	must.In(t).Get(c.Client().Put(t.Context(), "/a/k", []byte("v")))
	for _, line := range []string{"user add --no-password u", "role add r", "cert init"} {
		if code, _, stderr := run(t, "", strings.Fields(line)...); code != cli.ExitOK {
			t.Fatal(stderr)
		}
	}
	check := func(args []string) {
		if silent(t, args) {
			t.Errorf("kvorum %s is neither refused nor warned of", shell.Join(args...))
		}
	}
	untried := cli.ValueFlags()
	for _, flag := range untried[""] {
		check([]string{flag, "", "version"})
		check([]string{"version", flag + "="})
	}
	delete(untried, "")
	plain := strings.NewReplacer("<", "", ">", "", "$URL", c.URL())
	for _, use := range everyUse {
		words, args := strings.Fields(use), strings.Fields(plain.Replace(use))
		for i, word := range words {
			if word[0] == '<' {
				check(slices.Replace(slices.Clone(args), i, i+1, ""))
			}
		}
		for _, flag := range untried[args[0]] {
			at := len(args)
			if i := slices.Index(args, "--"); i >= 0 {
				at = i
			}
			if flag != "--note" && flag != "--link-account" && (flag != "--to" || args[0] != "role") { // empty means none
				check(slices.Insert(slices.Clone(args), at, flag, ""))
			}
		}
		delete(untried, args[0])
	}
	for name := range untried {
		t.Errorf("%s is not in everyUse", name)
	}
}
