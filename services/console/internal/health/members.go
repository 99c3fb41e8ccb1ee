package health

import (
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/admin/diagnosis"
	"github.com/kvorum/kvorum/libs/client"
)

// Member is a member of the cluster as pages show it.
type Member struct {
	Name     string
	Role     string // leader, follower, learner, standby, or what is wrong with its data
	Answers  bool
	Ready    bool
	Lag      int64 // committed entries that it has not applied yet
	Revision int64
	Data     uint64 // bytes on disk
	Free     uint64 // free bytes on its disk
	Address  string
	Version  string
}

func membersOf(all []client.NodeStatus) []Member {
	var commit uint64
	for _, n := range all {
		commit = max(commit, n.Status.GetCommitIndex())
	}
	views := make([]Member, len(all))
	for i, n := range all {
		m := Member{Name: n.Member.GetName(), Role: "silent", Address: n.Member.GetClientAddress()}
		if st := n.Status; n.Err == nil {
			m.Answers, m.Ready, m.Revision, m.Version = true, st.GetReady(), st.GetRevision(), st.GetVersion()
			m.Lag = int64(commit - min(commit, st.GetAppliedIndex()))
			m.Data, m.Free = st.GetLogBytes()+st.GetStateBytes(), st.GetFreeBytes()
			m.Role = diagnosis.Role(st)
		}
		views[i] = m
	}
	slices.SortFunc(views, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return views
}

// Serving counts the members that serve.
func Serving(members []Member) (n int) {
	for _, m := range members {
		if m.Ready {
			n++
		}
	}
	return n
}

// Quorate reports whether a majority of the voters serves.
func (s Sample) Quorate() bool { return diagnosis.SpareVoters(s.Statuses) >= 0 }
