package consumer

import (
	"errors"
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

// limitedNode has room for some watches.
type limitedNode struct {
	Node
	room int
	end  func(error) // of the last one
}

func (n *limitedNode) AdmitWatch(_, _ string, end func(error)) (func(), error) {
	if n.room == 0 {
		return nil, errors.New("no room")
	}
	n.room, n.end = n.room-1, end
	return func() { n.room++ }, nil
}

func limitedSet(n *limitedNode) *Set {
	return &Set{Node: n, byID: map[ID]*consumer{}, overLimit: map[string]int{}, failed: map[failureKey]failure{}, failures: fair.NewPool(MaxPerNode)}
}

// count adds a consumer, which is a replacement if it has a start.
func (s *Set) count(client string, start int64) (*consumer, error) {
	c := &consumer{set: s, id: ID{Name: fmt.Sprint(len(s.byID))}, identity: digestOf(client), config: jsapi.ConsumerConfig{StartSequence: start}}
	s.byID[c.id] = c
	return c, s.countAsWatch(c)
}

// survives audits a consumer for as long as its grace lasts.
func (s *Set) survives(c *consumer) bool {
	for range graceAudits {
		if s.auditPlace(c) != nil {
			return false
		}
	}
	return true
}

func TestLowerLimitLetsAListingFinish(t *testing.T) {
	node := &limitedNode{room: 1}
	s := limitedSet(node)
	c := must.In(t).Get(s.count("a", 0))
	node.end(errors.New("lowered"))
	if !s.survives(c) {
		t.Fatal("the listing was cut short")
	}
	c.listed.Store(true)
	if s.survives(c) {
		t.Fatal("the watch goes on above the limit")
	}
	s.uncountWatch(c)
	if _, err := s.count("a", 7); !jsapi.ErrorOf(err).Has(jsapi.TooManyConsumers) || len(s.overLimit) > 0 {
		t.Errorf("its replacement: %v, with %v above the limit", err, s.overLimit)
	}
	node.room = 1
	must.In(t).Get(s.count("a", 7))
}

func TestReplacementWaitsForRoom(t *testing.T) {
	node := &limitedNode{}
	s := limitedSet(node)
	if _, err := s.count("a", 0); !jsapi.ErrorOf(err).Has(jsapi.TooManyConsumers) {
		t.Errorf("a new watch: %v", err)
	}
	var c *consumer
	for range overLimitMax {
		c = must.In(t).Get(s.count("a", 7))
	}
	if _, err := s.count("a", 7); !jsapi.ErrorOf(err).Has(jsapi.Unavailable) {
		t.Errorf("one replacement too many: %v", err)
	}
	c.listed.Store(true)
	must.OK(t, s.auditPlace(c))
	node.room = 1 // the dead connection is gone
	if !s.survives(c) || node.room != 0 {
		t.Error("the replacement has not taken the place")
	}
	must.In(t).Get(s.count("a", 7))
}
