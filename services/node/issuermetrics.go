package node

import (
	"time"

	"github.com/kvorum/kvorum/internal/svc/monitor"
)

var issuerLabel = []string{"issuer"}

// issuerFamilies are the metrics of the entries in --issuers-file.
var issuerFamilies = []monitor.Family[*sample]{
	monitor.Gauges("kvorum_issuer_keys", "Public keys with which this node verifies an issuer's tokens.", issuerLabel,
		func(s *sample, add func(float64, ...string)) {
			for _, i := range s.cfg.issuers.Statuses() {
				add(float64(i.Keys), i.Name)
			}
		}),
	monitor.Gauges("kvorum_issuer_keys_age_seconds", "Time since an issuer's keys were last fetched; absent if they never were.", issuerLabel,
		func(s *sample, add func(float64, ...string)) {
			for _, i := range s.cfg.issuers.Statuses() {
				if !i.Fetched.IsZero() {
					add(time.Since(i.Fetched).Seconds(), i.Name)
				}
			}
		}),
	monitor.Counters("kvorum_issuer_refresh_failures_total", "Failed attempts to fetch an issuer's keys.", issuerLabel,
		func(s *sample, add func(float64, ...string)) {
			for _, i := range s.cfg.issuers.Statuses() {
				add(float64(i.Failures), i.Name)
			}
		}),
}
