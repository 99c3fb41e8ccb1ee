package stranger

import (
	"io"
	"net/http"
	"regexp"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// The refusals of all protocols, by their cause.
var (
	Protected     = regexp.MustCompile("protected mode: .*kvorum auth enable --secret-file.*--allow-anonymous")
	NoLogin       = regexp.MustCompile("Authorization Violation|user name is empty")
	NoCertificate = regexp.MustCompile("tls: certificate required")
)

const retryPause = 100 * time.Millisecond

// Refused waits until each port refuses the client with a message. The test fails if any attempt succeeds meanwhile, as while a
// port starts.
func (c Client) Refused(t testing.TB, refusal *regexp.Regexp, ports ...Port) {
	t.Helper()
	ctx := waittest.Context(t)
	for _, p := range ports {
		var err error
		wait.Poll(ctx, retryPause, func() bool {
			err = c.Try(ctx, p)
			return err == nil || refusal.MatchString(err.Error())
		})
		if err == nil || !refusal.MatchString(err.Error()) {
			t.Fatalf("%s at %s: the error is %v, want %q", p.Protocol, p.Address, err, refusal)
		}
	}
}

// Admitted waits until each port admits the client.
func (c Client) Admitted(t testing.TB, ports ...Port) {
	t.Helper()
	ctx := waittest.Context(t)
	for _, p := range ports {
		if err := wait.Retry(ctx, retryPause, func() error { return c.Try(ctx, p) }); err != nil {
			t.Fatalf("%s at %s: %v", p.Protocol, p.Address, err)
		}
	}
}

// Page waits until a web server answers a request for a host name, and returns the page after any redirects.
func (c Client) Page(t testing.TB, url, host string) (page string) {
	t.Helper()
	ctx := waittest.Context(t)
	err := wait.Retry(ctx, retryPause, func() error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		req.Host = host
		resp, err := c.HTTP().Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		page = string(body)
		return err
	})
	if err != nil {
		t.Fatalf("%s: %v", url, err)
	}
	return page
}
