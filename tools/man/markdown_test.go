package main

import (
	"path/filepath"
	"testing"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestReferencesAreCurrent(t *testing.T) {
	for name, want := range references() {
		got := must.ReadFile(t, filepath.Join("../../docs/reference", name))
		if string(got) != want {
			t.Errorf("docs/reference/%s is stale: run make docs", name)
		}
	}
}

func TestFlagTable(t *testing.T) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.SortFlags = false
	flags.StringP("output", "o", "json", "the `json|table` of <b>_INBOX_*\n[a](b)")
	flags.Bool("all", false, "everything")
	flags.Bool("secret", false, "not shown")
	must.OK(t, flags.MarkHidden("secret"))
	const want = "| flag | meaning |\n|---|---|\n" +
		"| `-o, --output json` or `table` | " + `the json&#124;table of &lt;b>\_INBOX\_\* \[a](b) (default "json") |` + "\n" +
		"| `--all` | everything |\n"
	if got := flagTable(flags); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
