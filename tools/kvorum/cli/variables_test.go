package cli_test

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

func TestMisspeltVariables(t *testing.T) {
	for _, c := range []struct{ variable, flags, err string }{
		{"KVORUM_SEVER", "", "did you mean KVORUM_SERVER?"},
		{"KVORUM_SERVERS", "", "did you mean KVORUM_SERVER?"},
		{"KVORUM_CLI_SERVER", "", "did you mean KVORUM_SERVER?"},
		{"KVORUM_USR", "", "did you mean KVORUM_USER?"},
		{"KVORUM_CLI_CAFILE", "", "did you mean KVORUM_CLI_CA_FILE?"},
		{"KVORUM_SERVER2", "--server a:1", ""},
		{"KVORUM_USER2", "--user a:b", ""},
		{"KVORUM_EAST", "", ""},
		{"KVORUM_SERVICE_HOST", "", ""},
		{"KVORUM_CLI_SERVICE_HOST", "", ""},
		{"KVORUM_CLI_VERSION", "", ""},
		{"KVORUM_CLI_CONTEXT", "", ""},
	} {
		t.Run(c.variable, func(t *testing.T) {
			t.Setenv("KVORUM_SERVER", "")
			t.Setenv("KVORUM_USER", "")
			t.Setenv(c.variable, "a")
			code, _, stderr := run(t, "", strings.Fields("version "+c.flags)...)
			if (code == cli.ExitUsage) != (c.err != "") || !strings.Contains(stderr, c.err) {
				t.Errorf("exit code %d, %q; want %q", code, stderr, c.err)
			}
		})
	}
}
