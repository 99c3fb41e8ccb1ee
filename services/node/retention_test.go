package node

import (
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestRetention(t *testing.T) {
	for _, c := range []struct {
		mode, in string
		want     Retention
	}{
		{"", "0", Retention{}},
		{"", "90m", Retention{Age: 90 * time.Minute}},
		{modePeriodic, "0", Retention{}},
		{modePeriodic, "1", Retention{Age: time.Hour}},
		{modePeriodic, "72h", Retention{Age: 72 * time.Hour}},
		{modeRevision, "1", Retention{Revisions: 1}},
	} {
		got, err := ParseRetention(c.mode, c.in)
		if err != nil || got != c.want {
			t.Errorf("%q %q: %v %v", c.mode, c.in, got, err)
		}
	}
	for _, bad := range [][2]string{
		{"", ""}, {"", "1"}, {"", "5000"}, {"", "-1"}, {"", "1ms"}, {"", "soon"}, {modeRevision, "1h"}, {modePeriodic, "-1"}, {modePeriodic, "9999999999"}, {"hourly", "1"},
	} {
		if r, err := ParseRetention(bad[0], bad[1]); err == nil {
			t.Errorf("%q: %v", bad, r)
		}
	}
}

// Lists are read the same way in all flags, and what the other flags say is kept.
func TestReadFlags(t *testing.T) {
	secret := t.TempDir() + "/secret"
	must.WriteFile(t, secret, "0123456789abcdef")
	cfg, err := readFlags([]string{"--name", "b", "--data-dir", "d", "--secret-file", secret, "--auto-compaction-retention", "1", "--auto-compaction-mode", "periodic",
		"--peers", "a=h1:7000, b=h2:7001 ,c=h3:7002", "--routes", "h1:6222, h2:6222 ,\n h3:6222"})
	must.OK(t, err)
	if got := strings.Join(cfg.Routes, "|"); got != "h1:6222|h2:6222|h3:6222" {
		t.Errorf("routes %q", got)
	}
	if cfg.Peers[1] != (Peer{Name: "b", Address: "h2:7001"}) || cfg.PeerListen != "0.0.0.0:7001" || cfg.Retention.Age != time.Hour {
		t.Errorf("%+v", cfg)
	}
}
