package server

import "github.com/kvorum/kvorum/libs/core/mvcc"

// refusalIsFinal reports whether this node's state is new enough to refuse the request. Otherwise the
// state may lack a user or a permission that was committed before the request arrived.
func (r *request) refusalIsFinal() bool {
	q := r.Parsed
	return r.current || (q != nil && q.Serializable && q.MinRevision <= r.server.Raft.State().Revision)
}

// catchUp calls resume, on a read worker, once the node has applied everything that is committed now. If that fails,
// so does the request. A parsed write keeps its place among the writes of its sender meanwhile.
func (r *request) catchUp(resume func()) {
	r.current = true
	r.keepPlace()
	r.server.Raft.Read(caughtUp{r, resume}, r.deadline)
}

// caughtUp is the linearizable read with which catchUp waits.
type caughtUp struct {
	*request
	resume func()
}

// Run implements raftnode.Reader.
func (c caughtUp) Run(*mvcc.Published) { c.resume() }
