package containers

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// gateway is asked in the JSON form of etcd's API.
type gateway struct {
	url    string
	client *http.Client
	token  string // of a user, "" for none
}

// count is the number of keys below a prefix.
func (g *gateway) count(t *testing.T, prefix string) int {
	t.Helper()
	end := []byte(prefix)
	end[len(end)-1]++
	var answer struct {
		Count int `json:"count,string"`
	}
	g.post(t, "/v3/kv/range", map[string]any{"key": []byte(prefix), "range_end": end, "count_only": true}, &answer)
	return answer.Count
}

// countEverywhere demands so many keys from the stack's gateway, and from each node.
func (s *stack) countEverywhere(t *testing.T, g gateway, want int) {
	t.Helper()
	services := []string{"etcd", "node-1", "node-2", "node-3"}
	s.waitHealthy(services...)
	scheme, _, _ := strings.Cut(g.url, "//")
	for _, service := range services {
		g.url = scheme + "//" + s.run("port", service, "2379")
		if n := g.count(t, prefix); n != want {
			t.Errorf("a client of etcd counts %d keys at %s, want %d", n, service, want)
		}
	}
}

// snapshot demands that the gateway makes a snapshot, which takes room in its container,
// and begins to send it.
func (g *gateway) snapshot(t *testing.T) {
	t.Helper()
	var first struct {
		Result struct{ Blob []byte }
	}
	g.post(t, "/v3/maintenance/snapshot", struct{}{}, &first)
	if len(first.Result.Blob) == 0 {
		t.Error("a snapshot for etcd is empty")
	}
}

func (g *gateway) logIn(t *testing.T, user, password string) {
	t.Helper()
	var answer struct{ Token string }
	g.post(t, "/v3/auth/authenticate", map[string]string{"name": user, "password": password}, &answer)
	g.token = answer.Token
}

func (g *gateway) post(t *testing.T, path string, question, answer any) {
	t.Helper()
	body, err := json.Marshal(question)
	must.OK(t, err)
	req, err := http.NewRequest(http.MethodPost, g.url+path, bytes.NewReader(body))
	must.OK(t, err)
	req.Header.Set("Content-Type", "application/json")
	if g.token != "" {
		req.Header.Set("Authorization", g.token)
	}
	resp, err := g.client.Do(req)
	must.OK(t, err)
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(answer); err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v", path, resp.Status, err)
	}
}
