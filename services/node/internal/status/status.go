package status

import (
	"encoding/hex"
	"errors"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// gatherStatus gets the status from the consensus goroutine, and adds the fields that are too slow to compute there.
func (s *Reporter) gatherStatus() (*kvpb.StatusResponse, error) {
	done := make(chan *kvpb.StatusResponse, 1)
	s.Raft.Do(func(on *member.Member) { done <- s.status(on.Replica) })
	select {
	case resp := <-done:
		resp.StateBytes = s.Data.Store.State().Bytes() // visits every table
		if s.allowsAnonymous() {
			resp.OpenListeners = s.openListeners() // takes the NATS server's lock
		} else if s.Raft.State().Judge != nil {
			resp.GatewaysWithLogin = s.Clients.OpenGateways()
		}
		resp.ReclaimableBytes = s.Maintenance.Reclaimable(resp.StateBytes)
		resp.Tasks = append(s.Raft.Transfers(), s.Maintenance.Running()...)
		return resp, nil
	case <-s.ctx.Done():
		return nil, api.Errorf(api.KindUnavailable, "this node is stopping: ask another")
	}
}

// status returns the node's status. It must run on the consensus goroutine.
func (s *Reporter) status(r *replica.Replica) *kvpb.StatusResponse {
	role, p, log := s.Raft.Role(), s.Raft.State(), s.Data.Store.Log()
	first, _ := log.FirstIndex()
	last, _ := log.LastIndex()
	resp := &kvpb.StatusResponse{
		Node:            s.Data.Name,
		NodeId:          s.Data.NodeID,
		ClusterId:       s.Data.ClusterID,
		ClusterUid:      p.Roster.GetUid(),
		ClusterVersion:  uint64(p.Roster.GetVersion()),
		Version:         s.Version,
		Term:            role.Term,
		RaftIndex:       last,
		CommitIndex:     r.Commit(),
		AppliedIndex:    p.Index,
		CheckpointIndex: log.Checkpoint(),
		FirstIndex:      first,
		Revision:        p.Revision,
		Compacted:       p.Compacted,
		Digest:          hex.EncodeToString(p.Digest[:]),
		LogBytes:        log.Bytes(),
		FreeBytes:       s.Maintenance.Space.Free(),
		QuotaBytes:      s.Maintenance.Space.QuotaBytes,
		MinFreeBytes:    s.Maintenance.Space.MinFreeBytes,
		SlowClients:     s.Clients.SlowClients(),
		LocksWaiting:    uint64(s.LocksWaiting()),
		EtcdUrls:        s.EtcdURLs,
		RaisedAlarms:    p.Roster.GetAlarms(),
		LeaderPriority:  s.LeaderPriority,
		Alarms:          s.Alarms(),
	}
	resp.ElectionTimeoutMillis = uint64(s.Timing.Election().Milliseconds())
	resp.IssuersDigest = s.IssuersDigest()
	resp.PeerAddress = s.Members.PeerAddress()
	if s.Data.Standby() {
		resp.LeaderSilenceMillis = uint64(time.Duration(r.LeaderSilence()).Milliseconds())
	}
	resp.Ready = readiness(resp.Alarms) == nil
	resp.State = api.StateWhole
	if s.Data.Rebuilding() {
		resp.State, resp.StateReason = api.StateRebuilding, s.Data.Get().Reason
	} else if err := s.Members.CheckVersion(); err != nil && role.Leader != 0 {
		resp.StateReason = err.Message
	}
	resp.Members = s.Peers.Members(s.Data.Roster(), role.Leader)
	for _, m := range resp.Members {
		if m.Leader {
			resp.Leader = m.Name
		}
	}
	return resp
}

// Alarms returns the kinds of errors that clients of this node currently get.
func (s *Reporter) Alarms() (kinds []string) {
	if role := s.Raft.Role(); role.Leader == 0 || (role.Leading && !role.Serving) {
		kinds = append(kinds, string(api.KindNoLeader))
	}
	if s.Data.Rebuilding() || s.Raft.Behind() || s.Members.CheckVersion() != nil {
		kinds = append(kinds, string(api.KindUnavailable))
	}
	if s.Maintenance.Space.Alarm() {
		kinds = append(kinds, string(api.KindNoSpace))
	}
	return kinds
}

// readiness returns nil if a node with these alarms serves linearizable requests. The status, /readyz and systemd all use this
// rule. Lack of space does not make a node unready, because clients must reach the node to free space.
func readiness(alarms []string) error {
	switch {
	case slices.Contains(alarms, string(api.KindNoLeader)):
		return errors.New("no leader is known")
	case slices.Contains(alarms, string(api.KindUnavailable)):
		return errors.New("it has not caught up with the others")
	}
	return nil
}

// Readiness is nil if the node serves linearizable requests, as far as it knows.
func (s *Reporter) Readiness() error {
	if err := s.Members.CheckVersion(); err != nil && s.Raft.Role().Leader != 0 {
		return err
	}
	return readiness(s.Alarms())
}
