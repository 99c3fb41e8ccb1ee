package etcdstatus

import (
	"slices"
	"strconv"

	"github.com/kvorum/kvorum/internal/svc/monitor"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Measurements returns the metrics of the members' disks and peer links. The function each must yield every member's
// measurements, together with one value for each name in labels.
func Measurements[S any](labels []string, each func(s S, yield func(m *kvpb.Measurements, values ...string))) []monitor.Family[S] {
	disk := func(name, help string, read func(*kvpb.Measurements) *kvpb.Histogram) monitor.Family[S] {
		return monitor.Histograms(name, help, labels, func(s S, add func(monitor.Histogram, ...string)) {
			each(s, func(m *kvpb.Measurements, values ...string) { add(inSeconds(read(m)), values...) })
		})
	}
	eachLink := func(s S, yield func(l *kvpb.PeerLink, values []string)) {
		each(s, func(m *kvpb.Measurements, values ...string) {
			for _, l := range m.GetLinks() {
				yield(l, append(slices.Clip(values), strconv.FormatUint(l.Id, 16)))
			}
		})
	}
	link := func(name, help, peer string, read func(*kvpb.PeerLink) uint64) monitor.Family[S] {
		return monitor.Counters(name, help, append(slices.Clip(labels), peer), func(s S, add func(float64, ...string)) {
			eachLink(s, func(l *kvpb.PeerLink, values []string) { add(float64(read(l)), values...) })
		})
	}
	return []monitor.Family[S]{
		disk("etcd_disk_wal_fsync_duration_seconds", "Latency of writes to the Raft log, including the disk sync.", (*kvpb.Measurements).GetLogWrites),
		disk("etcd_disk_backend_commit_duration_seconds", "Latency of making the state durable at a checkpoint.", (*kvpb.Measurements).GetCheckpoints),
		link("etcd_network_peer_sent_bytes_total", "Bytes of Raft messages sent to a member.", "To", (*kvpb.PeerLink).GetSentBytes),
		link("etcd_network_peer_received_bytes_total", "Bytes of Raft messages received from a member.", "From", (*kvpb.PeerLink).GetReceivedBytes),
		link("etcd_network_peer_sent_failures_total", "Probes that an unreachable member did not answer.", "To", (*kvpb.PeerLink).GetFailures),
		monitor.Histograms("etcd_network_peer_round_trip_time_seconds", "Round-trip time of probes to a member.", append(slices.Clip(labels), "To"),
			func(s S, add func(monitor.Histogram, ...string)) {
				eachLink(s, func(l *kvpb.PeerLink, values []string) { add(inSeconds(l.RoundTrips), values...) })
			}),
	}
}

func inSeconds(h *kvpb.Histogram) monitor.Histogram {
	seconds := monitor.Histogram{Count: h.GetCount(), Sum: float64(h.GetSumNanos()) / 1e9, AtMost: map[float64]uint64{}}
	for _, b := range h.GetBuckets() {
		seconds.AtMost[float64(b.MaxNanos)/1e9] = b.Count
	}
	return seconds
}
