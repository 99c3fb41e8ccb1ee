package etcd

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestJSONAPIRefusesWebPages(t *testing.T) {
	base := "http://" + startGateway(t, newFakeNodes(t).url).address
	for name, c := range map[string]struct {
		path   string
		origin []string
		want   int
	}{
		"no origin":            {"/v3/maintenance/status", nil, http.StatusOK},
		"another site":         {"/v3/maintenance/status", []string{"https://other.example"}, http.StatusForbidden},
		"a sandboxed page":     {"/v3/maintenance/status", []string{"null"}, http.StatusForbidden},
		"the same origin":      {"/v3/maintenance/status", []string{base}, http.StatusForbidden},
		"the API's other name": {"/v3beta/maintenance/status", []string{"https://other.example"}, http.StatusForbidden},
	} {
		t.Run(name, func(t *testing.T) {
			req := must.In(t).Get(http.NewRequestWithContext(t.Context(), http.MethodPost, base+c.path, strings.NewReader("{}")))
			req.Header["Origin"] = c.origin
			resp, err := http.DefaultClient.Do(req)
			must.OK(t, err)
			must.OK(t, resp.Body.Close())
			must.Equal(t, resp.StatusCode, c.want)
		})
	}
}
