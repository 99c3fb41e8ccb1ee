package tokens

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestOIDCProvider(t *testing.T) {
	installed := os.Getenv("KVORUM_TEST_OIDC_PROVIDER")
	if installed == "" {
		t.Skip("SKIPPED: npm's oidc-provider is not installed: see tests/tokens/doc.go")
	}
	t.Parallel()
	address := harness.FreePorts(t, 1)[0]
	provider := harness.NewProcess(t, "oidc-provider", "node", "testdata/provider.mjs", installed, address)
	token := func(life time.Duration) string {
		var answer struct {
			Token string `json:"access_token"`
		}
		waittest.Until(t, "a token", func() bool {
			resp, err := http.PostForm(fmt.Sprintf("http://job:secret@%s/token?ttl=%.0f", address, life.Seconds()), url.Values{"grant_type": {"client_credentials"}})
			if err != nil {
				return false
			}
			defer func() { _ = resp.Body.Close() }()
			must.OK(t, json.NewDecoder(resp.Body).Decode(&answer))
			if answer.Token == "" {
				t.Fatalf("no token: %s\n%s", resp.Status, provider.Log())
			}
			return true
		})
		return answer.Token
	}
	provider.Start()
	first := token(time.Hour)
	c := start(t, 1, "- {name: ci, issuer: 'http://"+address+"', audience: kvorum}", "ci:job")
	c.awaitKeys()
	c.wantAccess(first)

	provider.Kill()
	provider.Start()
	rotated := token(time.Hour)
	waittest.Until(t, "the new key", func() bool { return c.get(rotated, key)["in-node gateway"] == nil })
	c.wantAccess(rotated)

	for life := 3 * time.Second; life < waittest.Timeout; life *= 2 {
		if end := c.connection(waittest.Context(t), token(life)); end != nil {
			must.OK(t, end())
			return
		}
	}
	t.Error("no short token has logged in")
}
