package etcd

import (
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestHTTP(t *testing.T) {
	nodes := newFakeNodes(t)
	g := startGateway(t, nodes.url)
	quorum := func() { nodes.lead("node-2") }
	none := func() { nodes.lead("") }
	alarm := func(kind api.Kind, node int) func() {
		return func() {
			quorum()
			nodes.change(func(all []*kvpb.StatusResponse) { all[node].Alarms = []string{string(kind)} })
		}
	}
	const allReady = "[+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\n[+]non_learner ok\nok\n"
	for _, c := range []struct {
		before func()
		path   string
		code   int
		body   string
	}{
		{quorum, "/health", 200, `{"health":"true","reason":""}`},
		{none, "/health", 503, `{"health":"false","reason":"RAFT NO LEADER"}` + "\n"},
		{none, "/health?serializable=true", 200, `{"health":"true","reason":""}`},
		{quorum, "/livez", 200, "ok\n"},
		{none, "/livez?verbose", 200, "[+]serializable_read ok\nok\n"},
		{quorum, "/readyz?verbose", 200, allReady},
		{none, "/readyz", 503, "[+]data_corruption ok\n[+]serializable_read ok\n[-]linearizable_read failed: kvorum: no quorum\n[+]non_learner ok\n\n"},
		{none, "/readyz?exclude=linearizable_read&exclude=unknown", 200, "ok\n"},
		{none, "/readyz/linearizable_read", 503, "[-]linearizable_read failed: kvorum: no quorum\n\n"},
		{none, "/readyz/serializable_read", 200, "ok\n"},
		{quorum, "/readyz/unknown", 404, "404 page not found\n"},
		{alarm(api.KindNoSpace, 1), "/health", 503, `{"health":"false","reason":"ALARM NOSPACE"}` + "\n"},
		{func() {}, "/health?exclude=NOSPACE", 200, `{"health":"true","reason":""}`},
		{alarm(api.KindCorrupt, 1), "/readyz/data_corruption", 503, "[-]data_corruption failed: alarm activated: CORRUPT\n\n"},
		{func() { nodes.change(func(all []*kvpb.StatusResponse) { all[1].Alarms = nil }) }, "/readyz/data_corruption", 200, "ok\n"},
		{alarm(api.KindCorrupt, 0), "/health", 200, `{"health":"true","reason":""}`}, // clients do not meet it
		{quorum, "/version", 200, `{"etcdserver":"3.7.5","etcdcluster":"3.7.0","storage":"3.7.0"}`},
	} {
		c.before()
		if code, body := must.HTTPGet(t, "http://"+g.address+c.path); code != c.code || body != c.body {
			t.Errorf("%s: %d %q, want %d %q", c.path, code, body, c.code, c.body)
		}
	}
}

// The API in JSON: 64-bit integers are strings, errors have their code.
func TestJSON(t *testing.T) {
	g := startGateway(t, newFakeNodes(t).url)
	for _, c := range []struct{ path, body, want string }{
		{"/v3/maintenance/status", "{}", `"member_id":"12".*"leader":"12"`},
		{"/v3/cluster/member/list", "{}", `"name":"node-3"`},
		{"/v3/cluster/member/list", "{}", `"clientURLs":\["http://` + regexp.QuoteMeta(g.address) + `"\]`},
		{"/v3/auth/authenticate", `{"name":"root"}`, `"code":9,.*authentication is not enabled`},
	} {
		resp, err := http.Post("http://"+g.address+c.path, "application/json", strings.NewReader(c.body))
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		// protojson puts in a space now and then on purpose.
		if found := regexp.MustCompile(c.want).MatchString(strings.ReplaceAll(string(body), `": `, `":`)); err != nil || !found {
			t.Errorf("%s: %q %v", c.path, body, err)
		}
	}
}

func TestMetrics(t *testing.T) {
	nodes := newFakeNodes(t)
	g := startGateway(t, nodes.url)
	if _, err := g.client.Defragment(testContext(t), g.address); err != nil {
		t.Fatal(err)
	}
	if _, err := g.client.AuthEnable(testContext(t)); err == nil {
		t.Fatal("authentication was enabled")
	}
	text := metricsOf(t, g)
	const defragment = `grpc_method="Defragment",grpc_service="etcdserverpb.Maintenance",grpc_type="unary"`
	for _, line := range []string{
		"grpc_server_started_total{" + defragment + "} 1",
		`grpc_server_handled_total{grpc_code="OK",` + defragment + "} 1",
		`grpc_server_handled_total{grpc_code="FailedPrecondition",grpc_method="AuthEnable",grpc_service="etcdserverpb.Auth",grpc_type="unary"} 1`,
		"grpc_server_handling_seconds_bucket{" + defragment + `,le="+Inf"} 1`,
		"grpc_server_handling_seconds_count{" + defragment + "} 1",
		"etcd_server_has_leader 1", "etcd_server_is_leader 1", "etcd_server_leader_changes_seen_total 1", "etcd_mvcc_db_total_size_in_bytes 4096",
	} {
		if !strings.Contains(text, "\n"+line+"\n") {
			t.Errorf("no line %s", line)
		}
	}
	sample := regexp.MustCompile(`^[a-z_]+(\{([a-z_]+="[^"]*",?)+\})? [0-9.e+-]+$`)
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "# ") && !sample.MatchString(strings.TrimSuffix(line, "\n")) {
			t.Errorf("not in the format: %s", line)
		}
	}
	nodes.lead("")
	if !strings.Contains(metricsOf(t, g), "\netcd_server_has_leader 0\n") {
		t.Error("a leader is reported where there is none")
	}
}

func metricsOf(t *testing.T, g *testGateway) string {
	t.Helper()
	_, text := must.HTTPGet(t, "http://"+g.address+"/metrics")
	return text
}

// Who connects and says nothing holds up nobody.
func TestSilentConnections(t *testing.T) {
	g := startGateway(t, newFakeNodes(t).url)
	for range 10 {
		c, err := net.Dial("tcp", g.address)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	if _, err := g.client.AuthStatus(testContext(t)); err != nil {
		t.Error(err)
	}
	if resp, err := http.Get("http://" + g.address + "/version"); err != nil || resp.StatusCode != http.StatusOK {
		t.Errorf("%v %v", resp, err)
	}
}
