package status

import (
	"context"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// gatherDiagnostics returns the status with diagnostics. It may wait for connection attempts. So it runs on its own goroutine,
// where it does not delay the plain status requests by which clients choose a node.
func (s *Reporter) gatherDiagnostics() (*kvpb.StatusResponse, error) {
	addresses := s.prober.Probe(s.ctx, s.Peers.Members(s.Data.Roster(), 0), 2*s.Timing.Election())
	measured := make(chan replica.Latencies, 1)
	s.Raft.Do(func(on *member.Member) { measured <- on.Replica.Latencies() })
	resp, err := s.gatherStatus()
	if err != nil {
		return nil, err
	}
	d := &kvpb.Diagnostics{
		Addresses:                 addresses,
		BackupAgeMillis:           ageMillis(s.LastBackup() * 1000),
		ContinuousBackupAgeMillis: ageMillis(s.Maintenance.Followers.LastContinuousBackup()),
		FanoutAgeMillis:           ageMillis(s.fanOutSeen.Load()),
		NativeWatchers:            s.Clients.Interest(api.SubjectProgress) && !s.Clients.Interest(subjectFanOutPing),
		// A gateway that connects through a leaf link is known only from its usage reports.
		OtherApis: s.OtherAPIs || s.Clients.HasGateway() || s.Usage.HasGateway(),
	}
	select {
	case l := <-measured:
		d.SyncMicros, d.SyncAgeMillis = micros(l.Sync), uint64(time.Duration(l.SyncAge).Milliseconds())
		for _, m := range resp.Members {
			if r := l.RoundTrips[m.Id]; r.Median > 0 {
				d.RoundTrips = append(d.RoundTrips, &kvpb.RoundTrip{Member: m.Name, MedianMicros: micros(r.Median), ShortestMicros: micros(r.Shortest)})
			}
		}
	case <-s.ctx.Done():
	}
	if s.Certs != nil {
		if first := s.Certs.FirstExpiry(); !first.Time.IsZero() {
			d.Certificate = &kvpb.CertificateExpiry{TimeMillis: first.Time.UnixMilli(), File: first.File, Ca: first.CA}
		}
	}
	contacts := append(s.Peers.Contacts(), s.Clients.Contacts()...)
	for i, c := range contacts {
		if !slices.Contains(contacts[:i], c) {
			d.ForeignServers = append(d.ForeignServers, &kvpb.ForeignServer{Name: c.Name, Host: c.Host, ClusterUid: c.UID})
		}
	}
	d.Policies = s.Policies.Reported()
	d.Delivery = s.deliveryReport()
	resp.Diagnostics = d
	return resp, nil
}

// deliveryReport describes the delivery of events to this node. It first waits briefly for an answer from a fan-out that has only
// just connected.
func (s *Reporter) deliveryReport() *kvpb.Delivery {
	if s.Clients.Interest(subjectFanOutPing) {
		ctx, cancel := context.WithTimeout(s.ctx, s.Timing.Election())
		defer cancel()
		s.Subscribers.AwaitFanOut(ctx)
	}
	return s.Subscribers.Report()
}

// ageMillis returns the milliseconds since a Unix time in milliseconds. The result is 0 only if unixMillis is 0.
func ageMillis(unixMillis int64) uint64 {
	if unixMillis == 0 {
		return 0
	}
	return uint64(max(time.Now().UnixMilli()-unixMillis, 1))
}

// micros converts nanoseconds to microseconds. It rounds up, because a result of 0 means unknown.
func micros(nanos int64) uint64 { return uint64((nanos + 999) / 1000) }
