package membership

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

var (
	ready   = shutdownPeer{Name: "a", Ready: true}
	down    = shutdownPeer{Name: "b"}
	leaving = shutdownPeer{Name: "c", Ready: true, Leaving: true}
)

func TestReasonToWait(t *testing.T) {
	for _, c := range []struct {
		replicas int
		peers    []shutdownPeer
		want     string
	}{
		{1, nil, ""},
		{2, []shutdownPeer{ready}, ""},
		{3, []shutdownPeer{ready, ready}, ""},
		{3, []shutdownPeer{ready, down}, "b is not ready"},
		{0, []shutdownPeer{down, ready}, "b is not ready"},
		{4, []shutdownPeer{ready, ready, down}, "b is not ready"},
		{5, []shutdownPeer{ready, ready, ready, down}, ""},
		{5, []shutdownPeer{ready, down, ready, down}, "b is not ready"},
		{1, []shutdownPeer{leaving, leaving}, "c has not left the cluster yet"},
		{3, []shutdownPeer{ready, ready, leaving, leaving}, "c has not left the cluster yet"},
		{3, nil, "only 1 of 3 replicas are voters"},
		{3, []shutdownPeer{ready}, "only 2 of 3 replicas are voters"},
		{5, []shutdownPeer{ready, ready}, ""},
	} {
		v := shutdownView{Returns: true, Replicas: c.replicas, Peers: c.peers}
		if got := v.reasonToWait(); got != c.want {
			t.Errorf("%+v: %q, want %q", v, got, c.want)
		}
		v.Returns = false
		if v.reasonToWait() != "" {
			t.Errorf("%+v waits", v)
		}
	}
}

func TestWait(t *testing.T) {
	const leaderlessMax = 10 * time.Second
	// Each case changes the view of a cluster with a node down, depending on the virtual time.
	for name, c := range map[string]struct {
		change func(v *shutdownView, elapsed time.Duration)
		want   time.Duration
	}{
		"the node stays down": {func(*shutdownView, time.Duration) {}, time.Hour},
		"the node returns":    {func(v *shutdownView, d time.Duration) { v.Peers[1].Ready = d >= time.Minute }, time.Minute},
		"scaled to zero":      {func(v *shutdownView, d time.Duration) { v.Returns = d < time.Minute }, time.Minute},
		"elections":           {func(v *shutdownView, d time.Duration) { v.HasLeader = d%time.Minute >= 5*time.Second }, time.Hour},
		"the quorum is lost":  {func(v *shutdownView, d time.Duration) { v.HasLeader = d <= time.Minute }, time.Minute + leaderlessMax},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			start := time.Now()
			delayShutdown(ctx, slog.New(slog.DiscardHandler), leaderlessMax, func(context.Context) shutdownView {
				v := shutdownView{Returns: true, HasLeader: true, Replicas: 3, Peers: []shutdownPeer{ready, down}}
				c.change(&v, time.Since(start))
				return v
			})
			if got := time.Since(start); got != c.want {
				t.Errorf("%s: waited %v, want %v", name, got, c.want)
			}
		})
	}
}
