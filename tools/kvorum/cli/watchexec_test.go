package cli_test

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

func TestWatchEndsWhenItsCommandFails(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	e.do("put /jobs/1 good", "put /jobs/2 bad", "put /jobs/3 good")
	for flag, hint := range map[string]string{"--from=2": "with --from 3\n", "--initial": "with --initial\n"} {
		code, stdout, stderr := run(t, "", "watch", "--server", e.cluster.URL(), flag, "--limit=3", "/jobs/", "--", "sh", "-c", `echo $KVORUM_KEY; grep -q good || exit 3`)
		must.Equal(t, code, cli.ExitError)
		must.Equal(t, stdout, "/jobs/1\n/jobs/2\n")
		must.Equal(t, strings.HasSuffix(stderr, hint), true)
	}
}

func TestWatchOutlastsADaemonOfItsCommand(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	e.do("put /job 1")
	const daemon = `(while echo waiting; do sleep 0.1; done) &` // it ends when its output is closed
	code, _, stderr := run(t, "", "watch", "--server", e.cluster.URL(), "--initial", "--limit=1", "/job", "--", "sh", "-c", daemon)
	must.Equal(t, stderr, "")
	must.Equal(t, code, cli.ExitOK)
}
