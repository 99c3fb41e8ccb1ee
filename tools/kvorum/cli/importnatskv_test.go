package cli_test

import (
	"strings"
	"testing"
)

// Bad command lines are refused before anything connects.
func TestImportBucketUsage(t *testing.T) {
	for line, want := range map[string]string{
		"natskv URL db":                                   "did you mean nats-kv?",
		"nats-kv URL a.b":                                 "invalid bucket name",
		"nats-kv URL db --on-conflict skip":               "want fail, keep or overwrite",
		"nats-kv URL db --cacert f":                       "use --source-ca-file",
		"nats-kv URL db --source-user a --source-creds f": "mutually exclusive",
		"nats-kv URL db --source-password-file f":         "requires --source-user",
		"nats-kv URL db --source-user a":                  "--source-password-file",
		"nats-kv URL db --source-domain a.b":              "without dots",
		"nats-kv URL db --until-idle -1s":                 "want 0 or more",
		"etcd a b --source-user a":                        "--source-user does not apply to etcd",
	} {
		args := strings.Fields("import " + strings.Replace(line, "URL", "nats://127.0.0.1:1", 1))
		if code, _, stderr := run(t, "", args...); code != 2 || !strings.Contains(stderr, want) {
			t.Errorf("kvorum import %s: exit code %d, %q", line, code, stderr)
		}
	}
}
