package mvcc

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// model is the state machine as naively as it can be: the whole state of every
// revision, and no storage. It knows nothing of bounds on bytes.
type model struct {
	states     []state         // of each revision, from 0
	events     [][]*kvpb.Event // of each revision, with prev_kv
	compacted  int64
	window     []remembered
	ids        int // how many are remembered
	leases     map[int64]modelLease
	leaseKeys  int // how many one may have
	roster     *command.Roster
	users      *auth.State
	history    map[string][]modelVersion // of each key, oldest first
	rules      map[ruleName]*modelRule
	quotas     map[ruleName]modelQuota
	entryOf    map[int64]uint64 // by revision
	now        int64            // the time, since the first one that this cluster had
	since      int64
	restored   int64          // the revision with which a restored cluster began
	skipped    map[int64]bool // the revisions that restores have skipped
	elapsed    int64
	elapsedAt  map[int64]int64          // by revision
	timerOf    map[*kvpb.KeyValue]int64 // the generations of the timers that additions have left running; see generation
	untallied  int64                    // the last revision before cluster version 7, whose markers a bucket counts even if they are hidden
	eventsLost bool                     // the backup had no room for its events
}

// modelLease is a lease; its keys are those of the state that name it.
type modelLease struct {
	ttl     int64
	granted store.TS
	since   int64
}

type state map[string]*kvpb.KeyValue

type remembered struct {
	c   *command.Command
	res Result
	// The duplicate id of c has an element of its own, with the id of its bucket and its time.
	bucket uint64
	time   int64
}

func (m *model) remember(r remembered) {
	m.window = append(m.window, r)
	m.window = m.window[max(0, len(m.window)-m.ids):]
}

func newModel(ids, leaseKeys int) *model {
	return &model{
		states: []state{{}, {}}, events: make([][]*kvpb.Event, 2), ids: ids, leases: map[int64]modelLease{}, leaseKeys: leaseKeys,
		elapsedAt: map[int64]int64{}, roster: &command.Roster{}, users: auth.NewState(), history: map[string][]modelVersion{}, rules: map[ruleName]*modelRule{},
		quotas: map[ruleName]modelQuota{}, entryOf: map[int64]uint64{}, timerOf: map[*kvpb.KeyValue]int64{},
	}
}

// clone returns a model that later commands to m do not change, and vice versa.
func (m *model) clone() *model {
	c := *m
	c.states, c.events, c.window = slices.Clip(m.states), slices.Clip(m.events), slices.Clip(m.window)
	c.leases, c.history, c.rules = maps.Clone(m.leases), maps.Clone(m.history), maps.Clone(m.rules)
	c.elapsedAt, c.quotas, c.entryOf = maps.Clone(m.elapsedAt), maps.Clone(m.quotas), maps.Clone(m.entryOf)
	for name, r := range c.rules {
		rule := *r
		rule.lists, c.rules[name] = maps.Clone(r.lists), &rule
	}
	return &c
}

// tick follows the time of an entry, before each of its commands and after the last.
func (m *model) tick(time int64) {
	if m.roster.Version >= 3 {
		m.now = max(m.now, time)
		m.since = cmp.Or(m.since, m.now)
	}
}

func (m *model) current() state { return m.states[m.revision()] }

func (m *model) revision() int64 { return int64(len(m.states)) - 1 }

// apply returns the result of a command. It has no response if that depends on the progress of sweeps.
func (m *model) apply(c *command.Command, ts store.TS) Result { return m.applyStep(c, ts, nil) }

// applyStep is apply for any command, including the steps of longer operations.
func (m *model) applyStep(c *command.Command, ts store.TS, step *modelStep) Result {
	for _, r := range m.window {
		if r.bucket == 0 && c.MsgId != "" && r.c.MsgId == c.MsgId && r.c.Principal == c.Principal {
			if !bytes.Equal(r.c.RequestHash, c.RequestHash) {
				return Result{Err: &api.Error{Kind: api.KindBadRequest}, Revision: m.revision()}
			}
			r.res.Duplicate = true
			return r.res
		}
	}
	t := &modelTxn{m: m, ts: ts, now: maps.Clone(m.current()), step: step}
	if m.now != 0 {
		t.revMeta = stored.RevisionMeta{Time: m.now, Author: auth.NewView(m.users).User(c.Principal).GetName(), Note: c.Note}
	}
	var res Result
	permitted := t.permit(c) == nil
	if original := m.original(c); original != nil && permitted {
		res.Response, res.Duplicate = original, true
	} else if resp, err := t.command(c); err != nil {
		res.Err = err
	} else if res.Err = t.admit(); res.Err == nil {
		if c.GetTxn().GetDryRun() {
			t.events = nil
			resp = &kvpb.TxnResponse{Revision: m.revision(), Succeeded: resp.(*kvpb.TxnResponse).Succeeded, ResultsOmitted: true}
			res.Omitted = true
		}
		t.account(c)
		for _, e := range t.events {
			if e.PrevKv.GetModRevision() > m.revision() { // an event has the state before its revision
				e.PrevKv = m.current()[string(e.Kv.Key)]
			}
		}
		if res.Response = resp; len(t.events) > 0 {
			t.events[len(t.events)-1].Last = true
			m.states, m.events = append(m.states, t.now), append(m.events, t.events)
			t.record()
			m.elapsedAt[m.revision()] = m.elapsed
			if m.roster.Version < 7 {
				m.untallied = m.revision()
			}
		}
		if b := m.deduplicating(c); b != nil {
			m.remember(remembered{c, res, b.Id, m.now})
		}
		if c := c.GetCompact(); c != nil {
			m.compacted = c.Revision
		}
	}
	m.age()
	res.Revision = m.revision()
	retryable := c.GetBucketSet() != nil && kindOf(res) == api.KindUnavailable || !permitted && capability.RefusalsNotRemembered.In(m.roster)
	if c.MsgId != "" && !retryable {
		m.remember(remembered{c: c, res: res})
	}
	return res
}

// modelTxn is one command.
type modelTxn struct {
	m       *model
	ts      store.TS
	now     state
	events  []*kvpb.Event
	revMeta stored.RevisionMeta
	step    *modelStep
	// Of a command about a bucket:
	owned     bool
	markerTTL int64
	unmarked  bool
}

func (t *modelTxn) revision() int64 {
	if len(t.events) > 0 {
		return t.m.revision() + 1
	}
	return t.m.revision()
}

func (t *modelTxn) command(c *command.Command) (proto.Message, *api.Error) {
	if err := t.permit(c); err != nil {
		return nil, err
	}
	if c.IfRevision != nil {
		key := append(c.GetPut().GetKey(), c.GetDeleteRange().GetKey()...)
		if is := t.now[string(key)].GetModRevision(); is != *c.IfRevision {
			return nil, &api.Error{Kind: api.KindCompareFailed, ModRevision: is}
		}
	}
	switch op := c.Op.(type) {
	case *command.Command_Change:
		next, err := roster.Change(t.m.roster, op.Change)
		t.m.roster = cmp.Or(next, t.m.roster)
		return next, refusal(err)
	case *command.Command_Auth:
		next, _, err := auth.Change(t.m.users, op.Auth)
		t.m.users = cmp.Or(next, t.m.users)
		return &kvpb.AuthChangeResponse{Enabled: t.m.users.Settings.Enabled, AuthRevision: t.m.users.Settings.Revision}, refusal(err)
	case *command.Command_Retain:
		return nil, t.retain(op.Retain)
	case *command.Command_QuotaSet:
		return nil, t.m.setQuota(ruleName{prefix: string(op.QuotaSet.Prefix)}, op.QuotaSet)
	case *command.Command_Sweep, *command.Command_QuotaStep:
		return nil, nil
	case *command.Command_Purge:
		t.purge(op.Purge)
		return nil, nil
	case *command.Command_BucketSet:
		return t.setBucket(op.BucketSet)
	case *command.Command_BucketWrite:
		return t.writeBucket(op.BucketWrite)
	case *command.Command_BucketPurge:
		return nil, t.purgeBucket(op.BucketPurge)
	case *command.Command_BucketDelete:
		return nil, t.deleteBucket(op.BucketDelete)
	case *command.Command_Put:
		return t.put(op.Put)
	case *command.Command_DeleteRange:
		return t.delete(op.DeleteRange), nil
	case *command.Command_Txn:
		return t.txn(op.Txn, t.outcomes(op.Txn))
	case *command.Command_LeaseGrant:
		return t.grant(op.LeaseGrant)
	case *command.Command_LeaseRevoke:
		if _, found := t.m.leases[op.LeaseRevoke.Id]; !found {
			return nil, &api.Error{Kind: api.KindLeaseNotFound}
		}
		return t.endLease(op.LeaseRevoke.Id, false), nil
	case *command.Command_Tick:
		return t.m.record(op.Tick), nil
	case *command.Command_Expire:
		return t.expire(op.Expire), nil
	}
	r := c.GetCompact().Revision
	if r <= t.m.compacted {
		return nil, &api.Error{Kind: api.KindCompacted, Compacted: t.m.compacted}
	} else if r > t.m.revision() {
		return nil, &api.Error{Kind: api.KindFutureRevision}
	}
	return &kvpb.CompactResponse{Revision: t.m.revision(), Compacted: r}, nil
}

// permit asks package auth, whose rules have their own tests, with the model's users and leases.
func (t *modelTxn) permit(c *command.Command) *api.Error {
	if c.GetExpire() != nil || c.GetTick() != nil {
		return nil
	}
	return refusal(auth.NewView(t.m.users).Permit(c.Principal, auth.OfCommand(c), func(id int64) (keys [][]byte, _ error) {
		for _, key := range t.now.attached(id) {
			keys = append(keys, []byte(key))
		}
		return keys, nil
	}))
}

func refusal(err error) *api.Error {
	if err == nil {
		return nil
	}
	return &api.Error{Kind: api.KindOf(err)}
}

func (t *modelTxn) put(r *kvpb.PutRequest) (*kvpb.PutResponse, *api.Error) {
	old := t.now[string(r.Key)]
	rev := t.m.revision() + 1
	kv := &kvpb.KeyValue{Key: r.Key, Value: r.Value, CreateRevision: rev, ModRevision: rev, Version: 1}
	kv.Lease, kv.TtlMillis, kv.BucketOwned = r.Lease, r.TtlMillis, t.owned || r.BucketOwned && t.m.bucket(string(api.BucketOf(r.Key))) != nil
	if old != nil {
		kv.CreateRevision, kv.Version, kv.BucketOwned = old.CreateRevision, old.Version+1, old.BucketOwned
	} else if _, found := t.m.leases[r.Lease]; r.IgnoreValue && r.Lease != 0 && !found {
		return nil, &api.Error{Kind: api.KindLeaseNotFound}
	} else if r.IgnoreValue || r.IgnoreLease {
		return nil, &api.Error{Kind: api.KindNotFound}
	}
	kv.OwnTtlMillis = r.OwnTtlMillis
	if r.IgnoreLease || r.Add != nil && r.Lease|r.TtlMillis|r.OwnTtlMillis == 0 {
		kv.Lease, kv.TtlMillis = old.GetLease(), old.GetTtlMillis()
		if t.m.roster.Version >= 10 {
			kv.OwnTtlMillis = old.GetOwnTtlMillis()
		}
	}
	if r.Add != nil {
		if err := t.m.add(r, old, kv); err != nil {
			return nil, err
		}
	}
	if kv.Lease != 0 && kv.Lease != old.GetLease() {
		if _, found := t.m.leases[kv.Lease]; !found {
			return nil, &api.Error{Kind: api.KindLeaseNotFound}
		}
		limit := t.m.leaseKeys
		if t.m.roster.Version >= 7 {
			limit = modelLargeLeaseKeys
		}
		if len(t.now.attached(kv.Lease)) == limit {
			return nil, &api.Error{Kind: api.KindTooLarge}
		}
	}
	if r.IgnoreValue {
		kv.Value = old.Value
	}
	t.now[string(r.Key)] = kv
	t.events = append(t.events, &kvpb.Event{Kv: kv, PrevKv: old, Sub: int64(len(t.events))})
	after := proto.Clone(kv).(*kvpb.KeyValue)
	after.BucketOwned, after.OwnTtlMillis = false, 0
	if r.Add == nil {
		after.Value = nil
	}
	t.revMeta.Show(kv)
	resp := &kvpb.PutResponse{Revision: rev, Kv: after}
	if r.PrevKv {
		resp.PrevKv = old
	}
	return resp, nil
}

func (s state) keys(key, end []byte) []string {
	var found []string
	for _, k := range slices.Sorted(maps.Keys(s)) {
		single := len(end) == 0 && k == string(key)
		if single || len(end) > 0 && k >= string(key) && (string(end) == "\x00" || k < string(end)) {
			found = append(found, k)
		}
	}
	return found
}

func (t *modelTxn) delete(r *kvpb.DeleteRangeRequest) *kvpb.DeleteRangeResponse {
	resp := &kvpb.DeleteRangeResponse{}
	for _, k := range t.now.keys(r.Key, r.RangeEnd) {
		old := t.remove(k, false)
		resp.Deleted++
		if r.PrevKv {
			resp.PrevKvs = append(resp.PrevKvs, old)
		}
	}
	resp.Revision = t.revision()
	return resp
}

func (t *modelTxn) remove(k string, expired bool) (old *kvpb.KeyValue) {
	old = t.now[k]
	delete(t.now, k)
	kv := &kvpb.KeyValue{Key: []byte(k), ModRevision: t.m.revision() + 1}
	t.revMeta.Show(kv)
	t.events = append(t.events, &kvpb.Event{Type: kvpb.Event_DELETE, Kv: kv, PrevKv: old, Sub: int64(len(t.events)), Expired: expired})
	return old
}

func (t *modelTxn) outcomes(r *kvpb.TxnRequest) map[*kvpb.TxnRequest]bool {
	holds := true
	for _, c := range r.Compare {
		if c.Target == kvpb.Compare_LOCK {
			holds = holds && (t.now.fence(c.Key, t.m.roster) == c.Number) == (c.Result == kvpb.Compare_EQUAL)
			continue
		}
		keys := t.now.keys(c.Key, c.RangeEnd)
		for _, k := range keys {
			holds = holds && modelHolds(c, t.now[k])
		}
		if len(keys) == 0 {
			holds = holds && c.Target != kvpb.Compare_VALUE && modelHolds(c, nil)
		}
	}
	found := map[*kvpb.TxnRequest]bool{r: holds}
	for _, op := range append(slices.Clone(r.Success), r.Failure...) {
		if nested := op.GetTxn(); nested != nil {
			maps.Copy(found, t.outcomes(nested))
		}
	}
	return found
}

func modelHolds(c *kvpb.Compare, kv *kvpb.KeyValue) bool {
	is := map[kvpb.Compare_Target]int{
		kvpb.Compare_VERSION: cmp.Compare(kv.GetVersion(), c.Number),
		kvpb.Compare_CREATE:  cmp.Compare(kv.GetCreateRevision(), c.Number),
		kvpb.Compare_MOD:     cmp.Compare(kv.GetModRevision(), c.Number),
		kvpb.Compare_LEASE:   cmp.Compare(kv.GetLease(), c.Number),
		kvpb.Compare_VALUE:   bytes.Compare(kv.GetValue(), c.Value),
	}[c.Target]
	return map[kvpb.Compare_Result]bool{
		kvpb.Compare_EQUAL: is == 0, kvpb.Compare_NOT_EQUAL: is != 0, kvpb.Compare_GREATER: is > 0, kvpb.Compare_LESS: is < 0,
	}[c.Result]
}

func (t *modelTxn) txn(r *kvpb.TxnRequest, outcomes map[*kvpb.TxnRequest]bool) (*kvpb.TxnResponse, *api.Error) {
	resp := &kvpb.TxnResponse{Succeeded: outcomes[r]}
	ops := r.Failure
	if resp.Succeeded {
		ops = r.Success
	}
	for _, op := range ops {
		one := &kvpb.ResponseOp{}
		var err *api.Error
		switch op := op.Request.(type) {
		case *kvpb.RequestOp_Put:
			var put *kvpb.PutResponse
			put, err = t.put(op.Put)
			one.Response = &kvpb.ResponseOp_Put{Put: put}
		case *kvpb.RequestOp_DeleteRange:
			one.Response = &kvpb.ResponseOp_DeleteRange{DeleteRange: t.delete(op.DeleteRange)}
		case *kvpb.RequestOp_Txn:
			var txn *kvpb.TxnResponse
			txn, err = t.txn(op.Txn, outcomes)
			one.Response = &kvpb.ResponseOp_Txn{Txn: txn}
		case *kvpb.RequestOp_Range:
			var page *kvpb.RangeResponse
			page, err = t.m.rangeOf(op.Range, t.now, t.m.revision(), t.m.compacted)
			if err == nil {
				page.Revision = t.revision()
			}
			one.Response = &kvpb.ResponseOp_Range{Range: page}
		}
		if err != nil {
			return nil, err
		}
		resp.Responses = append(resp.Responses, one)
	}
	resp.Revision = t.revision()
	return resp, nil
}

// rangeOf answers a range from a state, or from an older one if the request names it.
func (m *model) rangeOf(r *kvpb.RangeRequest, now state, current, compacted int64) (*kvpb.RangeResponse, *api.Error) {
	if r.Revision != 0 {
		if r.Revision < compacted {
			return nil, &api.Error{Kind: api.KindCompacted, Compacted: compacted}
		} else if r.Revision > current {
			return nil, &api.Error{Kind: api.KindFutureRevision}
		}
		now = m.states[r.Revision]
	}
	keys := now.keys(r.Key, r.RangeEnd)
	resp := &kvpb.RangeResponse{Revision: current, Count: int64(len(keys))}
	var kvs []*kvpb.KeyValue
	for _, k := range keys {
		kv := proto.Clone(now[k]).(*kvpb.KeyValue)
		if kv.ModRevision < r.MinModRevision || r.MaxModRevision > 0 && kv.ModRevision > r.MaxModRevision ||
			kv.CreateRevision < r.MinCreateRevision || r.MaxCreateRevision > 0 && kv.CreateRevision > r.MaxCreateRevision {
			continue
		}
		kvs = append(kvs, kv)
	}
	by := map[kvpb.RangeRequest_SortTarget]func(kv *kvpb.KeyValue) int64{
		kvpb.RangeRequest_VERSION: (*kvpb.KeyValue).GetVersion,
		kvpb.RangeRequest_CREATE:  (*kvpb.KeyValue).GetCreateRevision,
		kvpb.RangeRequest_MOD:     (*kvpb.KeyValue).GetModRevision,
	}[r.SortTarget]
	slices.SortStableFunc(kvs, func(a, b *kvpb.KeyValue) int {
		if r.SortOrder == kvpb.RangeRequest_DESCEND {
			a, b = b, a
		}
		switch {
		case by != nil:
			return cmp.Compare(by(a), by(b))
		case r.SortTarget == kvpb.RangeRequest_VALUE:
			return bytes.Compare(a.Value, b.Value)
		}
		return bytes.Compare(a.Key, b.Key)
	})
	for i, kv := range kvs {
		if r.KeysOnly {
			kv.Value = nil
		}
		if r.Limit > 0 && int64(i) == r.Limit {
			resp.More, kvs = true, kvs[:i]
			break
		}
	}
	if r.CountOnly {
		resp.More, kvs = false, nil
	}
	resp.Kvs = kvs
	return resp, nil
}
