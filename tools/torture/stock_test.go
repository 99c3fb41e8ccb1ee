//go:build linux

package main

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/check"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestAGrantTakesEffectAtMostOnce(t *testing.T) {
	acknowledged := stockGrant{id: 7}
	unknown := stockGrant{err: api.Errorf(api.KindTimeout, "no reply")}
	refused := stockGrant{err: api.Errorf(api.KindNoLeader, "no quorum")}
	for name, c := range map[string]struct {
		grant  stockGrant
		leases []int64
		right  bool
	}{
		"acknowledged":                 {acknowledged, []int64{7}, true},
		"acknowledged and lost":        {acknowledged, nil, false},
		"acknowledged with another id": {acknowledged, []int64{8}, false},
		"acknowledged and repeated":    {acknowledged, []int64{7, 8}, false},
		"unknown, not applied":         {unknown, nil, true},
		"unknown, applied":             {unknown, []int64{7}, true},
		"unknown and repeated":         {unknown, []int64{7, 8}, false},
		"refused":                      {refused, nil, true},
		"refused but applied":          {refused, []int64{7}, false},
	} {
		err := judgeGrants([]stockGrant{refused, c.grant}, map[time.Duration][]int64{grantTTL(1): c.leases})
		if (err == nil) != c.right {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAStockPutKeepsItsAuthor(t *testing.T) {
	for author, right := range map[string]bool{stockName: true, rootName: false, "": false} {
		events := []*kvpb.Event{{Kv: &kvpb.KeyValue{ModRevision: 4, Author: guestName}}, {Kv: &kvpb.KeyValue{ModRevision: 5, Author: author}}}
		if err := judgeAuthors(map[int64]string{5: stockName}, events); (err == nil) != right {
			t.Errorf("author %q: %v", author, err)
		}
	}
}

func TestRepliesThatNoStockClientMayGet(t *testing.T) {
	const body = `{"succeeded":true,"revision":"5","results":[]}`
	for name, c := range map[string]struct {
		reply *nats.Msg
		right bool
	}{
		"a success":           {&nats.Msg{Data: []byte(body)}, true},
		"a refusal":           {&nats.Msg{Header: nats.Header{api.HeaderError: {"compare_failed"}}}, true},
		"a duplicate":         {&nats.Msg{Header: nats.Header{api.HeaderDuplicate: {"true"}}, Data: []byte(body)}, false},
		"a duplicate refusal": {&nats.Msg{Header: nats.Header{api.HeaderError: {"compare_failed"}, api.HeaderDuplicate: {"true"}}}, false},
		"no JSON":             {&nats.Msg{Data: []byte{8, 5}}, false},
	} {
		failed := false
		conn := stockConn{stockWork: &stockWork{l: &load{c: &cluster{fail: func(string, ...any) { failed = true }}}}}
		err := conn.decode(&check.Op{Request: &kvpb.TxnRequest{}}, c.reply)
		if failed == c.right {
			t.Errorf("%s: the run failed: %v, error %v", name, failed, err)
		}
	}
}

func TestJudgeClaims(t *testing.T) {
	event := func(kind kvpb.Event_Type, value string, revision int64) *kvpb.Event {
		return &kvpb.Event{Type: kind, Kv: &kvpb.KeyValue{Key: []byte(stockLock + "/" + value), Value: []byte(value), CreateRevision: revision, ModRevision: revision}}
	}
	events := []*kvpb.Event{event(kvpb.Event_PUT, "a", 2), event(kvpb.Event_PUT, "b", 3), event(kvpb.Event_DELETE, "a", 4)}
	held := func(revision int64) stockClaim {
		return stockClaim{response: &kvpb.LockResponse{Held: true, Fence: 3, Revision: revision}}
	}
	for name, c := range map[string]struct {
		claim stockClaim
		more  []*kvpb.Event
		right bool
	}{
		"it holds the lock in its turn": {claim: held(4), right: true},
		"its outcome is unknown":        {claim: stockClaim{err: api.Errorf(api.KindTimeout, "x")}, right: true},
		"it holds the lock too early":   {claim: held(3)},
		"it was refused":                {claim: stockClaim{err: api.Errorf(api.KindUnavailable, "x")}},
		"it has joined twice":           {claim: held(4), more: []*kvpb.Event{event(kvpb.Event_PUT, "b", 5)}},
	} {
		if err := judgeClaims(map[string]stockClaim{"b": c.claim}, append(events, c.more...)); (err == nil) != c.right {
			t.Errorf("%s: %v", name, err)
		}
	}
}
