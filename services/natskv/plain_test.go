package natskv

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
)

func TestLostWritesAreCountedAndLogged(t *testing.T) {
	var log strings.Builder
	s := &session{service: &service{Metrics: NewMetrics(), Logger: slog.New(slog.NewTextHandler(&log, nil))}}
	write, ack := &request{session: s, op: opWrite}, &request{session: s, op: opAck}
	write.refuse()
	write.fail(jsapi.Unavailable.Errorf("no leader"))
	write.fail(jsapi.WrongLastSequence.Errorf("the key exists"))
	write.fail(api.Errorf(api.KindTimeout, "no leader has answered"))
	ack.fail(errExcess)
	s.logLosses()
	s.logLosses()
	if got := log.String(); strings.Count(got, "lost=2 unconfirmed=1") != 1 || !strings.Contains(got, "no leader") {
		t.Errorf("the log has %q", got)
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(s.Metrics.lost, s.Metrics.unconfirmed)
	for i, want := range []float64{2, 1} {
		if got := must.In(t).Get(registry.Gather())[i]; got.Metric[0].Counter.GetValue() != want {
			t.Errorf("%v, want %v", got, want)
		}
	}
}
