package etcd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/internal/svc/monitor"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// handleHealth adds etcd's health checks with their paths, parameters and texts.
// Only the alarms of the leader and of the gateway's node count: what another node has does not hinder the
// clients of this gateway.
func handleHealth(mux *http.ServeMux, st *upstream.Store) {
	health := monitor.Health(func(ctx context.Context, excluded []string, serializable bool) string {
		return unhealthy(ctx, st, excluded, serializable)
	})
	mux.Handle("/health", get(health.ServeHTTP))
	serializable := check{"serializable_read", func(ctx context.Context) error { return st.Confirm(ctx, true) }}
	handleChecks(mux, "/livez", serializable)
	handleChecks(mux, "/readyz",
		check{"data_corruption", func(ctx context.Context) error { return leaderCorrupt(ctx, st) }},
		serializable,
		check{"linearizable_read", func(ctx context.Context) error { return st.Confirm(ctx, false) }},
		check{"non_learner", func(context.Context) error { return nil }}, // a gateway is none
	)
}

// unhealthy is why the store does not serve, "" if it does. With serializable it
// may be without a leader.
func unhealthy(ctx context.Context, st *upstream.Store, excluded []string, serializable bool) string {
	v, err := st.SurveyLeader(ctx)
	if err != nil {
		return "RANGE ERROR:" + status.Convert(err).Message()
	}
	for _, a := range v.Alarms(v.Teller(), st.Member(v)) {
		if name := a.Alarm.String(); !slices.Contains(excluded, name) {
			return "ALARM " + name
		}
	}
	if v.Leader == nil && !serializable {
		return "RAFT NO LEADER"
	}
	if err := st.Confirm(ctx, serializable); err != nil {
		return "RANGE ERROR:" + status.Convert(err).Message()
	}
	return ""
}

func leaderCorrupt(ctx context.Context, st *upstream.Store) error {
	v, err := st.SurveyLeader(ctx)
	if err != nil {
		return errors.New(status.Convert(err).Message())
	}
	for _, a := range v.Alarms(v.Teller(), st.Member(v)) {
		if a.Alarm == pb.AlarmType_CORRUPT {
			return fmt.Errorf("alarm activated: %s", a.Alarm)
		}
	}
	return nil
}

// check is one of several things that must be well.
type check struct {
	name string
	run  func(context.Context) error
}

// handleChecks answers path with all checks but the excluded ones, and each check
// at a path of its own.
func handleChecks(mux *http.ServeMux, path string, checks ...check) {
	mux.Handle(path, get(func(w http.ResponseWriter, r *http.Request) {
		excluded := r.URL.Query()["exclude"]
		runChecks(w, r, slices.DeleteFunc(slices.Clone(checks), func(c check) bool { return slices.Contains(excluded, c.name) }))
	}))
	for _, c := range checks {
		mux.Handle(path+"/"+c.name, get(func(w http.ResponseWriter, r *http.Request) { runChecks(w, r, []check{c}) }))
	}
}

func runChecks(w http.ResponseWriter, r *http.Request, checks []check) {
	var report strings.Builder
	failed := false
	for _, c := range checks {
		if err := c.run(r.Context()); err != nil {
			failed = true
			fmt.Fprintf(&report, "[-]%s failed: %s\n", c.name, status.Convert(err).Message())
		} else {
			fmt.Fprintf(&report, "[+]%s ok\n", c.name)
		}
	}
	if failed {
		http.Error(w, report.String(), http.StatusServiceUnavailable)
		return
	}
	if !r.URL.Query().Has("verbose") {
		report.Reset()
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	_, _ = fmt.Fprint(w, report.String(), "ok\n") // the client went away
}
