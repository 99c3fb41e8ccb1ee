package peer

// For the tests of both buses, which import natsbus and so cannot be in this package.
type Sink = sink

var (
	Configs      = peerConfigs
	StartOne     = startPeer
	StartCluster = startPeers
	RaftMessage  = raftMessage
	ClusterName  = peerClusterName
)

// Indexes returns those of the messages from a node, in the order of arrival.
func (s *sink) Indexes(from uint64) []uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.indexes[from]
}
