package diagnosis

import (
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// Evidence is what was observed of a cluster.
type Evidence struct {
	Time    time.Time
	Members []client.NodeStatus
	// Read is the error of a linearizable read. That read and the request to the fan-out (see Events) are made only if a member
	// is ready.
	Read   error
	Events Events
	// OwnCertificate is whichever expires first of the observing client's own certificate and its CAs. It may be nil.
	OwnCertificate *kvpb.CertificateExpiry
}

// Events is the fan-out's answer to the question of how far it has published events.
type Events struct {
	Lag int64 // revisions that were committed before the request but not yet published; 0 if the user lacks the permission to ask
	Err error
}

// answering returns the statuses of the members that gave one.
func (e *Evidence) answering() (all []*kvpb.StatusResponse) {
	for _, n := range e.Members {
		if n.Err == nil {
			all = append(all, n.Status)
		}
	}
	return all
}

func (e *Evidence) ready() []*kvpb.StatusResponse {
	return slices.DeleteFunc(e.answering(), func(st *kvpb.StatusResponse) bool { return !st.GetReady() })
}

// available reports whether the cluster serves linearizable reads.
func (e *Evidence) available() bool { return len(e.ready()) > 0 && e.Read == nil }

// answers reports whether a member gave its status.
func (e *Evidence) answers(name string) bool {
	return slices.ContainsFunc(e.answering(), func(st *kvpb.StatusResponse) bool { return st.GetNode() == name })
}

// reachedBy returns the other nodes that have just heard from the named member on their Raft peer connections.
func (e *Evidence) reachedBy(name string) (nodes []string) {
	for _, st := range e.answering() {
		reached := slices.ContainsFunc(st.GetMembers(), func(m *kvpb.Member) bool { return m.GetName() == name && m.GetReachable() })
		if reached && st.GetNode() != name {
			nodes = append(nodes, st.GetNode())
		}
	}
	return nodes
}

// SpareVoters returns how many more voters may fail. It is negative if no majority is ready.
func SpareVoters(all []client.NodeStatus) int {
	voters, ready := 0, 0
	for _, n := range all {
		if !n.Member.GetLearner() {
			voters++
			if n.Status.GetReady() {
				ready++
			}
		}
	}
	return ready - (voters/2 + 1)
}

// electionTimeout returns the longest election timeout of the members, but at least the default. Operators raise it for slow
// links and disks, so the thresholds of the checks grow with it.
func (e *Evidence) electionTimeout() time.Duration {
	longest := timing.DefaultElection
	for _, st := range e.answering() {
		longest = max(longest, millis(st.GetElectionTimeoutMillis()))
	}
	return longest
}

// newest returns how long ago any node last saw something, such as a backup, or 0 if none has. ageMillis selects the field.
func (e *Evidence) newest(ageMillis func(*kvpb.Diagnostics) uint64) (age time.Duration) {
	for _, st := range e.answering() {
		if a := millis(ageMillis(st.GetDiagnostics())); a > 0 && (age == 0 || a < age) {
			age = a
		}
	}
	return age
}

func millis(n uint64) time.Duration { return time.Duration(n) * time.Millisecond }
func micros(n uint64) time.Duration { return time.Duration(n) * time.Microsecond }
