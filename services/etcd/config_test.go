package etcd

import (
	"log/slog"
	"testing"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// The file with the secret and that with the gateway's key alone mean the same.
func TestKey(t *testing.T) {
	for _, content := range []string{testSecret, testKey + "\n"} {
		path := must.TempFile(t, "secret", content)
		cfg := Config{Logger: slog.New(slog.DiscardHandler)}
		if err := cfg.read(path, certs.Files{}, certs.Files{}); err != nil || cfg.Key != testKey {
			t.Errorf("%s: %q, %v", content, cfg.Key, err)
		}
	}
}
