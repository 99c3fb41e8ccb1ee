package cli_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
	"github.com/kvorum/kvorum/tools/kvorum/internal/shell"
)

// writingUses has a valid command line for each form of a command that writes. A prefix in <> is tried as an empty variable
// leaves it: as "" and as "/".
var writingUses = []string{
	"put /a/k new", "edit /a/k", "del /a/k", "del --prefix </a/>", "del --prefix --parts </a/>", "del --prefix /b/ </a/>",
	"mv </a/> c/", "cp /a/ /c/", "incr /n", `txn {"then":[{"delete":{"key":"/a/k"}}]}`,
	"undo 3 </a/>", "undo --prefix 3 </a/>", "revert --to 2 </a/>", "revert --to 2 --prefix </a/>",
	"retain --versions 2 </a/>", "retain --purge --compact </a/>", "apply --prune a.json </a/>",
	"lease grant 1h", "lock /l -- true", "elect /e v", "register /r v -- true",
	"quota set --keys 9 </a/>", "compact 3", "defrag --compact", "member update --peer-address a:1 node-1", "import nats-kv $URL",
	"auth apply users.yaml", "user add --no-password v", "user limit --rate 9 u", "role grant --prefix r readwrite </a/>",
}

// emptyMeansNone lists the flags whose empty value is accepted.
var emptyMeansNone = []string{"--note", "--link-account"}

// slipsOf returns the command lines that a use becomes if one of its prefixes, or the value of one of the flags, comes from an
// empty variable. Without quotes, such a flag takes the next flag as its value.
func slipsOf(use string, flags []string) (slips [][]string) {
	args := strings.Fields(strings.NewReplacer("<", "", ">", "").Replace(use))
	for i, word := range strings.Fields(use) {
		if word[0] == '<' {
			slips = append(slips, slices.Replace(slices.Clone(args), i, i+1, ""), slices.Replace(slices.Clone(args), i, i+1, "/"))
		}
	}
	end := len(args)
	if i := slices.Index(args, "--"); i >= 0 {
		end = i
	}
	for _, flag := range flags {
		slips = append(slips, slices.Insert(slices.Clone(args), end, flag, "--timeout=1m"))
		if !slices.Contains(emptyMeansNone, flag) {
			slips = append(slips, slices.Insert(slices.Clone(args), end, flag, ""), slices.Insert(slices.Clone(args), end, flag+"="))
		}
	}
	return slips
}

func TestEmptyVariablesChangeNothing(t *testing.T) {
	e := newEditor(t)
	t.Setenv(programVariable, "1")
	t.Setenv("KVORUM_SERVER", e.cluster.URL())
	t.Setenv("VISUAL", "echo new >")
	t.Chdir(t.TempDir())
	must.WriteFile(t, "a.json", `{"k": "new"}`)
	must.WriteFile(t, "users.yaml", "roles: {s: []}\n")
	e.do("put /a/k 1", "put /a/k 2", "put /b/k 1", "user add --no-password u", "role add r")
	state := func() (all string) {
		for _, line := range []string{"log -o json", "retain", "quota list", "lease list", "member list", "user list -o json", "role list"} {
			all += e.expect(line, 0)
		}
		return all
	}
	before, flags := state(), cli.ValueFlags()
	for _, use := range writingUses {
		name, _, _ := strings.Cut(use, " ")
		for _, args := range slipsOf(strings.ReplaceAll(use, "$URL", e.cluster.URL()), slices.Concat(flags[""], flags[name])) {
			if code, _, stderr := run(t, "", args...); code != cli.ExitUsage {
				t.Errorf("kvorum %s: exit code %d: %s", shell.Join(args...), code, stderr)
			}
		}
		if after := state(); after != before {
			t.Fatalf("a slip in kvorum %s has changed the store from\n%s\nto\n%s", use, before, after)
		}
	}
}
