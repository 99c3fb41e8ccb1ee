package status

import (
	"math"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Measurements describe the node's disk and its links to the other members.
func (s *Reporter) Measurements() *kvpb.Measurements {
	m := &kvpb.Measurements{}
	m.LogWrites, m.Checkpoints = s.Raft.DiskTimes()
	for _, other := range s.Data.Others() {
		if l, ok := s.Peers.Link(other.Id); ok {
			m.Links = append(m.Links, &kvpb.PeerLink{
				Id: other.Id, SentBytes: l.SentBytes, ReceivedBytes: l.ReceivedBytes, Failures: l.Failures, RoundTrips: roundTrips(l.RoundTrips),
			})
		}
	}
	return m
}

func roundTrips(of natsbus.Histogram) *kvpb.Histogram {
	nanos := func(seconds float64) uint64 { return uint64(math.Round(seconds * 1e9)) }
	h := &kvpb.Histogram{Count: of.Count, SumNanos: nanos(of.Seconds)}
	for i, bound := range natsbus.RoundTripBounds {
		h.Buckets = append(h.Buckets, &kvpb.HistogramBucket{MaxNanos: nanos(bound), Count: of.AtMost[i]})
	}
	return h
}

// withMeasurements returns a copy of a status with the measurements added. Other requests share the original.
func (s *Reporter) withMeasurements(status *kvpb.StatusResponse) *kvpb.StatusResponse {
	status = proto.CloneOf(status)
	status.Measurements = s.Measurements()
	return status
}
