package etcd

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/libs/certs"
)

// The file with the secret and that with the gateway's key alone mean the same.
func TestKey(t *testing.T) {
	for _, content := range []string{testSecret, testKey + "\n"} {
		path := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		cfg := Config{Logger: slog.New(slog.DiscardHandler)}
		if err := cfg.read(path, certs.Files{}, certs.Files{}); err != nil || cfg.Key != testKey {
			t.Errorf("%s: %q, %v", content, cfg.Key, err)
		}
	}
}
