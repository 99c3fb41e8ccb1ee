package statefulset

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// Only pods beyond the count are to go, and nobody where the count is 0.
func TestWithout(t *testing.T) {
	s := &Set{name: "kv"}
	for _, c := range []struct {
		node   string
		wanted int
		want   bool
	}{
		{"kv-2", 3, false}, {"kv-3", 3, true}, {"kv-10", 3, true}, {"kv-0", 1, false}, {"kv-0", 0, false}, {"kv-4", 0, false},
		{"other-4", 3, false}, {"kv", 3, false}, {"kv-x", 3, false}, {"kv-more-4", 3, false},
	} {
		if got := s.Without(Scale{Wanted: c.wanted}, c.node); got != c.want {
			t.Errorf("%s of %d: %v", c.node, c.wanted, got)
		}
	}
}

// One request with the pod's token tells the count, and everything else is an error that says
// what to do.
func TestScale(t *testing.T) {
	k, s := kubernetes(t)
	for _, c := range []struct {
		status int
		answer string
		want   Scale
		err    string
	}{
		{200, `{"kind":"Scale","spec":{"replicas":3},"status":{"replicas":5,"selector":"a=b"}}`, Scale{3, 5}, ""},
		{200, `{"kind":"Scale","spec":{},"status":{"replicas":1}}`, Scale{0, 1}, ""},
		{200, `{"kind":"Status"}`, Scale{}, `unexpected kind "Status"`},
		{200, `<html>`, Scale{}, "invalid character"},
		{302, ``, Scale{}, "302 Found"},
		{404, `{"kind":"Status"}`, Scale{}, "not found"},
		{403, `{"kind":"Status"}`, Scale{}, "statefulsets/kv/scale from Kubernetes: 403 Forbidden: the pod's service account needs"},
	} {
		k.scale = answer{c.status, c.answer}
		got, err := s.Scale(t.Context())
		if got != c.want || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%d %s: %v, %v", c.status, c.answer, got, err)
		}
	}
}

// A restored pod waits for the pods that the StatefulSet wants, and for those that are terminating.
func TestAbsent(t *testing.T) {
	k, s := kubernetes(t)
	for scale, want := range map[Scale][]string{{1, 1}: {"kv-1", "kv-2"}, {2, 1}: {"kv-2"}, {3, 1}: nil, {1, 2}: nil, {0, 0}: nil} {
		k.scale = answer{200, fmt.Sprintf(`{"kind":"Scale","spec":{"replicas":%d},"status":{"replicas":%d}}`, scale.Wanted, scale.Running)}
		absent := must.In(t).Get(s.Absent(t.Context()))
		got := slices.DeleteFunc([]string{"kv-0", "kv-1", "kv-2", "outside"}, func(node string) bool { return !absent(node) })
		if !slices.Equal(got, want) {
			t.Errorf("%+v: %v are absent, want %v", scale, got, want)
		}
	}
	k.scale = answer{503, `{}`}
	if _, err := s.Absent(t.Context()); err == nil {
		t.Error("no error without an answer from Kubernetes")
	}
}

// A StatefulSet that is being removed has no replicas. A failure of the API server is an error.
func TestReplicas(t *testing.T) {
	k, s := kubernetes(t)
	for _, c := range []struct {
		answer answer
		want   int
		fails  bool
	}{
		{answer{200, `{"kind":"StatefulSet","spec":{"replicas":3}}`}, 3, false},
		{answer{200, `{"kind":"StatefulSet","metadata":{"deletionTimestamp":"2026-01-31T18:30:00Z"},"spec":{"replicas":3}}`}, 0, false},
		{none, 0, false}, {answer{401, `{}`}, 0, false}, {answer{403, `{}`}, 0, false},
		{answer{429, `{}`}, 0, true}, {answer{503, `{}`}, 0, true},
	} {
		k.set = c.answer
		if got, err := s.Replicas(t.Context()); got != c.want || (err != nil) != c.fails {
			t.Errorf("%v: %d, %v", c.answer, got, err)
		}
	}
}

// Pods that are about to end may have data, and so may the volumes of those that are gone.
func TestFirst(t *testing.T) {
	k, s := kubernetes(t)
	for _, c := range []struct {
		node            string
		wanted, running int
		claim           answer
		want            bool
		err             string
	}{
		{"kv-0", 1, 0, none, true, ""}, {"kv-0", 1, 1, none, true, ""},
		{"kv-0", 1, 2, none, false, ""}, {"kv-0", 3, 1, none, false, ""}, {"kv-0", 0, 0, none, false, ""}, {"kv-1", 1, 1, none, false, ""},
		{"kv-0", 1, 1, answer{200, `{"kind":"PersistentVolumeClaim","spec":{}}`}, false, "delete the claim data-kv-1"},
		{"kv-0", 1, 1, answer{403, `{}`}, false, "403 Forbidden"},
	} {
		k.scale = answer{200, fmt.Sprintf(`{"kind":"Scale","spec":{"replicas":%d},"status":{"replicas":%d}}`, c.wanted, c.running)}
		k.claim = c.claim
		got, err := s.First(t.Context(), c.node)
		if got != c.want || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%+v: %v, %v", c, got, err)
		}
	}
}

// The only copy may be in the volume of any pod.
func TestFirstWithVolumeOfLaterPod(t *testing.T) {
	k, s := kubernetes(t)
	k.scale, k.claim = answer{200, `{"kind":"Scale","spec":{"replicas":1},"status":{"replicas":1}}`}, none
	for last, want := range map[answer]string{
		{200, `{"kind":"PersistentVolumeClaim"}`}: "kv-6 has left a volume", {503, `{}`}: "503", {403, `{}`}: "403 Forbidden", none: "",
	} {
		k.lastClaim = last
		got, err := s.First(t.Context(), "kv-0")
		if got != (want == "") || (err == nil) != got || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, %v", last, got, err)
		}
	}
}

type answer struct {
	status int
	text   string
}

var none = answer{404, `{"kind":"Status"}`}

// api is as much of Kubernetes' API as a pod may use.
type api struct{ set, scale, claim, lastClaim answer }

func kubernetes(t *testing.T) (*api, *Set) {
	k := &api{lastClaim: none}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		a, known := map[string]answer{
			"/apis/apps/v1/namespaces/here/statefulsets/kv":            k.set,
			"/apis/apps/v1/namespaces/here/statefulsets/kv/scale":      k.scale,
			"/api/v1/namespaces/here/persistentvolumeclaims/data-kv-1": k.claim,
			"/api/v1/namespaces/here/persistentvolumeclaims/data-kv-2": none,
			"/api/v1/namespaces/here/persistentvolumeclaims/data-kv-3": none,
			"/api/v1/namespaces/here/persistentvolumeclaims/data-kv-4": none,
			"/api/v1/namespaces/here/persistentvolumeclaims/data-kv-5": none,
			"/api/v1/namespaces/here/persistentvolumeclaims/data-kv-6": k.lastClaim,
		}[r.URL.Path]
		if r.Method != http.MethodGet || !known || r.Header.Get("Authorization") != "Bearer secret" {
			t.Errorf("%s %s with %v", r.Method, r.URL, r.Header)
		}
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(a.status)
		_, _ = w.Write([]byte(a.text)) // the client would say what is missing
	}))
	t.Cleanup(server.Close)
	at, err := url.Parse(server.URL)
	must.OK(t, err)
	t.Setenv("KUBERNETES_SERVICE_HOST", at.Hostname())
	t.Setenv("KUBERNETES_SERVICE_PORT", at.Port())
	dir := t.TempDir()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for name, content := range map[string]string{"token": "secret\n", "namespace": "here", "ca.crt": string(ca)} {
		must.WriteFile(t, filepath.Join(dir, name), content)
	}
	s, err := open("kv", dir)
	must.OK(t, err)
	return k, s
}

func TestOutside(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	if _, err := Open("kv"); err == nil {
		t.Error("there is no Kubernetes here")
	}
}
