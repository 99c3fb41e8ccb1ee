// Package roster has the rules for the cluster's membership, the roster. The roster is part of the replicated state. Only log
// entries change it, and only by one member at a time, so that the quorums before and after a change have a node in common.
//
// A new member begins as a learner, which receives the log but does not count toward a quorum. It is promoted to a voter when it
// has caught up. The id of a removed member is never reused, so that a node that does not know of its removal can be told apart
// from a new node.
//
// The rules in this package do not depend on which nodes are running. The leader checks that a change leaves a quorum of
// reachable nodes before it proposes the change: see package member.
//
// # Joining
//
// [DecideJoin] decides how a storage node becomes a member of its cluster:
// as a founder on the first start, as the founder that it already is, or anew,
// after its data was lost or found damaged. It does no I/O: the node asks the
// other members, and the decision follows from their replies.
//
// Suppose a node has voted or confirmed entries, and then loses its data. If it
// started over as if nothing had happened, it could elect a leader, together
// with a node that is behind, that lacks acknowledged writes. So a node without
// data never decides alone. It asks the other members first: those of the newest roster
// that anybody tells of, or the founders as long as the members are no part of the state.
// They may change while it waits.
//
//   - All founders have empty disks: the cluster is founded. Each node records
//     the incarnations of all, random ids that were drawn when their
//     directories were created. The first start therefore needs all founders. A
//     node with damaged data does not count as empty: as long as one answers,
//     no cluster is founded.
//   - A founder knows this cluster as founded with this node's incarnation:
//     this node is a founder too.
//   - A founder knows it as founded with another incarnation, or this node's
//     data is damaged: the node needs a leader that was elected after it had
//     stopped. An older leader, which still counts on the lost log, hands over.
//     Under the new leader the node begins anew. Whatever it had confirmed earlier
//     is in that leader's log, because the others elected it. Until the node has
//     applied everything that was committed when it asked, it helps to elect only
//     who has at least that log.
//   - The members are known, and this node is none: an empty one asks to be added, as
//     another node than it may have been. One with data was removed, and ends.
//   - The node's data is an older copy of itself: it has lost what it confirmed
//     since, and cannot tell. Members that have heard from it since then can
//     (Lineage), and it is treated like a node with damaged data.
//
// If a majority has no data, DecideJoin decides nothing, and nothing more is lost.
// An operator has to resolve this.
//
// A node that founded its cluster alone knows nobody whom it could ask. With an empty
// disk it would found another cluster, so the node admits no member until its settings
// name other nodes.
package roster
