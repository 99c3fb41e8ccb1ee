package routing

import (
	"cmp"
	"errors"

	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/wire"
)

// destination is where a node's NATS server sends one kind of request from its own clients.
type destination struct {
	node  string      // empty for the queue group of all nodes
	stamp stamp.Stamp // zero for none
}

// Local returns the operation of a subject if this node would itself serve a request on that subject, and otherwise nil.
func (s *Router) Local(subject string) *wire.Operation {
	op := wire.Find(subject)
	if op == nil || (op.Leader && !s.writesHere.Load()) || (!op.Leader && !s.readsHere.Load()) {
		return nil
	}
	return op
}

// answerAt changes the destination of the writes (if leader is set) or of the reads of this node's clients. at points to the
// current destination, and is set to the new destination, to.
func (s *Router) answerAt(at *destination, to destination, leader bool) error {
	var subjects []string
	for _, op := range wire.Operations() {
		if op.Leader == leader {
			subjects = append(subjects, op.Subjects...)
		}
	}
	return s.remap(at, to, subjects, leader)
}

// remap maps subjects to the destination to, and records that in at. The mapping adds a stamp to the requests of anonymous
// clients only if the subjects are those of writes.
func (s *Router) remap(at *destination, to destination, subjects []string, writes bool) error {
	if *at == to {
		return nil
	}
	*at = to
	if to.stamp == (stamp.Stamp{}) {
		return s.clients.AnswerAt(subjects, to.node)
	}
	return s.clients.StampAt(subjects, to.node, to.stamp.String(), writes)
}

// direct sets the subject mappings for this node's own clients.
//
// Writes go to this node, which relays them to the leader that Raft knows, however far the node lags.
//
// Reads go to this node if it answers reads and knows a leader. Otherwise they go to the queue group, where another node may know
// a leader. A standby answers its clients' reads itself even without a leader, because a standby that is cut off reaches no
// member of the queue group.
func (s *Router) direct(now Standing) error {
	reads, leader := "", cmp.Or(now.Leader, now.Elected)
	if now.Reads && (now.Role.Leader != 0 || now.Standby) && !s.leaving {
		reads = s.name
	}
	s.readsHere.Store(reads == s.name)
	s.writesHere.Store(leader == "" || leader == s.name)
	s.handler.Follow(leader, now.Role.Term)
	err := errors.Join(
		s.answerAt(&s.readsAt, destination{reads, now.Stamp}, false),
		s.answerAt(&s.writesAt, destination{s.name, now.Stamp}, true),
		s.remap(&s.separateAt, destination{"", now.Stamp}, []string{api.SubjectFeedLeader, api.SubjectDefragment + ">"}, false),
	)
	if leader == "" {
		s.writeTerm.Store(0)
	} else {
		s.writeTerm.Store(now.Role.Term)
	}
	return err
}

// directStatus maps the status requests of this node's clients to the node itself while it is a standby that has replayed its log.
func (s *Router) directStatus(now Standing) error {
	here := func(at *Standing) bool { return at != nil && at.Standby && !at.Replaying }
	switch {
	case here(&now) == here(s.follows):
		return nil
	case here(&now):
		return s.clients.AnswerAt([]string{api.SubjectStatus}, s.name)
	}
	return s.clients.AnswerAt([]string{api.SubjectStatus}, "")
}

// WriteTerm returns the term of the leader to which this node sends its clients' writes, or 0 if there is none.
func (s *Router) WriteTerm() uint64 { return s.writeTerm.Load() }

// Restamp makes the subject mappings add the stamp in the handler's current Standing to requests, and returns when that is in
// effect. It does nothing before Start.
func (s *Router) Restamp() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.follows == nil {
		return nil
	}
	s.follows.Stamp = s.handler.Standing().Stamp
	return s.direct(*s.follows)
}

// Leave sends the reads of this node's clients to the queue group from now on, in preparation for a stop.
func (s *Router) Leave() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leaving = true
	s.readsHere.Store(false)
	return s.answerAt(&s.readsAt, destination{"", s.readsAt.stamp}, false)
}
