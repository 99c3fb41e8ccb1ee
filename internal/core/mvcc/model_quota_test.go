package mvcc

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/query"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// The model's quotas: what libs/api/QUOTAS.md says. After each entry, observeQuotas adds up the usage from
// the model's keys and versions. Within an entry, the model follows only live keys, so it does not know the
// usage where there are rules or uncounted keys.

type modelQuota struct {
	maxBytes, maxKeys, maxHistory int64
	bytes, keys                   int64
	history                       []modelReplaced
	plain                         bool // its usage stays known during the entry
	unknown                       bool // until the end of the entry
}

type modelReplaced struct {
	entry uint64
	bytes int64
}

func (q modelQuota) historyBytes() (n int64) {
	for _, r := range q.history {
		n += r.bytes
	}
	return n
}

func bytesOf(kv *kvpb.KeyValue) int64 { return int64(len(kv.GetKey()) + len(kv.GetValue())) }

func (g *generator) quotaSet() *command.Command {
	r := &kvpb.QuotaSetRequest{Prefix: []byte(oneOf(g, somePrefixes...)), Remove: g.chance(50)}
	if !r.Remove {
		r.MaxBytes, r.MaxKeys, r.MaxHistoryBytes = g.someMaxBytes(), oneOf[int64](g, 0, 0, 2, 5, 1000), oneOf[int64](g, 0, 0, 0, 100, 10_000)
	}
	for name, q := range g.model.quotas { // just above the usage, where errors of one byte show
		if name == (ruleName{prefix: string(r.Prefix)}) && r.MaxBytes > 0 {
			r.MaxBytes = q.bytes + 1 + g.Int64N(30)
		}
	}
	return &command.Command{Op: &command.Command_QuotaSet{QuotaSet: r}}
}

func quotaStep() *command.Command {
	return &command.Command{Op: &command.Command_QuotaStep{QuotaStep: &command.QuotaStep{}}}
}

func (g *generator) someMaxBytes() int64 { return oneOf[int64](g, 0, 60, 200, 5000, 20_000, 1<<30) }

func (m *model) setQuota(name ruleName, r *kvpb.QuotaSetRequest) *api.Error {
	q, found := m.quotas[name]
	if r.Remove {
		delete(m.quotas, name)
		if !found {
			return &api.Error{Kind: api.KindNotFound}
		}
		return nil
	}
	q.maxBytes, q.maxKeys, q.maxHistory, q.unknown = r.MaxBytes, r.MaxKeys, r.MaxHistoryBytes, q.unknown || !found
	m.quotas[name] = q
	return nil
}

// demand returns what the command does to the live keys under a prefix, and what it adds to the rules' versions.
func (t *modelTxn) demand(prefix string) (bytes, keys, history, retained int64, puts bool) {
	for _, e := range t.events {
		if !strings.HasPrefix(string(e.Kv.Key), prefix) {
			continue
		}
		bytes, history = bytes-bytesOf(e.PrevKv), history+bytesOf(e.PrevKv)
		if e.PrevKv != nil {
			keys--
		}
		if !isDelete(e) {
			bytes, keys, puts = bytes+bytesOf(e.Kv), keys+1, true
		}
		entries := e.PrevKv != nil
		for name, r := range t.m.rules {
			if strings.HasPrefix(string(e.Kv.Key), name.prefix) {
				retained += t.m.retainedGrowth(r, e)
				entries = entries || len(t.m.kept(r, string(e.Kv.Key))) > 0
			}
		}
		puts = puts || !entries
	}
	return bytes, keys, history, retained, puts
}

// retainedGrowth: a write shortens a list that is too long by at most three stored versions.
func (m *model) retainedGrowth(r *modelRule, e *kvpb.Event) int64 {
	list, growth := m.kept(r, string(e.Kv.Key)), bytesOf(e.PrevKv)
	if isDelete(e) {
		growth += bytesOf(e.Kv)
	}
	drops := max(len(list)+1-int(r.Versions), 0)
	if drops > 3 && (r.Versions > 1 || drops > 4 || e.PrevKv == nil) {
		drops = 3
	}
	for _, v := range list[:drops] {
		growth -= bytesOf(v.Kv)
	}
	return growth
}

// putsOnlyLocks reports whether the command puts keys under a prefix, and all of them are named after their leases.
func (t *modelTxn) putsOnlyLocks(prefix string) (only bool) {
	for _, e := range t.events {
		if isDelete(e) || !strings.HasPrefix(string(e.Kv.Key), prefix) {
			continue
		}
		if !strings.HasSuffix(string(e.Kv.Key), fmt.Sprintf("/%016x", uint64(e.Kv.Lease))) && !strings.HasSuffix(string(e.Kv.Key), fmt.Sprintf("/%x", e.Kv.Lease)) {
			return false
		}
		only = true
	}
	return only && t.m.roster.Version >= 7
}

func (t *modelTxn) admit() *api.Error {
	for name, q := range t.m.quotas {
		bytes, keys, history, retained, puts := t.demand(name.prefix)
		if t.putsOnlyLocks(name.prefix) {
			history -= api.LockAllowanceBytes
		}
		bytes += retained
		if puts && (q.maxBytes > 0 && bytes > 0 && q.bytes+bytes > q.maxBytes || q.maxKeys > 0 && keys > 0 && q.keys+keys > q.maxKeys ||
			q.maxHistory > 0 && q.historyBytes()+history > q.maxHistory) {
			return &api.Error{Kind: api.KindQuotaExceeded}
		}
	}
	return nil
}

// account follows a command that has succeeded, before its events are recorded.
func (t *modelTxn) account(c *command.Command) {
	m := t.m
	if len(t.events) > 0 {
		m.entryOf[m.revision()+1] = t.ts.Index()
	}
	for name, q := range m.quotas {
		bytes, keys, history, _, _ := t.demand(name.prefix)
		q.bytes, q.keys, q.history = q.bytes+bytes, q.keys+keys, append(slices.Clone(q.history), modelReplaced{t.ts.Index(), history})
		q.history = slices.DeleteFunc(q.history, func(r modelReplaced) bool { return r.bytes == 0 || r.entry <= m.entryOf[c.GetCompact().GetRevision()] })
		q.unknown = q.unknown || !q.plain || c.GetRetain() != nil || c.GetBucketSet() != nil
		m.quotas[name] = q
		if name.bucket && (m.rules[name] == nil || m.rules[name].bucket.Settings.MaxBytes == 0) {
			delete(m.quotas, name)
		}
	}
	if r := c.GetBucketSet(); r.GetSettings().GetMaxBytes() > 0 {
		m.setQuota(bucketRule(r.Name), &kvpb.QuotaSetRequest{MaxBytes: r.Settings.MaxBytes})
	}
}

// usageUnknown reports whether a command may put a key under a quota whose usage the model does not know.
func (m *model) usageUnknown(c *command.Command) bool {
	unknown := func(key []byte) bool {
		for name, q := range m.quotas {
			// The model does not follow the versions that rules add and drop within one transaction.
			if (q.unknown || !q.plain && query.MayRewrite(c.GetTxn())) && strings.HasPrefix(string(key), name.prefix) {
				return true
			}
		}
		return false
	}
	return unknown(c.GetPut().GetKey()) || unknown(c.GetBucketWrite().GetKey()) ||
		query.AnyOp(c.GetTxn(), func(op *kvpb.RequestOp) bool { return unknown(op.GetPut().GetKey()) })
}

// observeQuotas checks the usage of each quota. The model must know which versions the rules have.
func (r modelReader) observeQuotas() {
	list, err := r.p.Quotas(nil)
	if err != nil || len(list.Quotas) != len(r.m.quotas) {
		r.fatalf("the quotas are %v %v, want %v", list, err, slices.Collect(maps.Keys(r.m.quotas)))
	}
	for _, got := range list.Quotas {
		name := ruleName{string(got.Prefix), got.Bucket}
		q := r.m.quotas[name]
		want, ruled := r.m.usage(name.prefix)
		want.Prefix, want.Bucket, want.Counting, want.HistoryBytes = got.Prefix, got.Bucket, got.Counting, q.historyBytes()
		want.MaxBytes, want.MaxKeys, want.MaxHistoryBytes = q.maxBytes, q.maxKeys, q.maxHistory
		if got.Counting {
			want.Bytes, want.Keys = min(want.Bytes, got.Bytes), min(want.Keys, got.Keys)
		}
		if r.p.RemovingRules() { // their versions count until they are deleted
			want.Bytes = max(want.Bytes, got.Bytes)
		}
		if !proto.Equal(got, want) {
			r.fatalf("the quota is %v, want %v", got, want)
		}
		q.bytes, q.keys, q.unknown, q.plain = got.Bytes, got.Keys, false, !ruled && !got.Counting && !r.p.RemovingRules()
		r.m.quotas[name] = q
	}
}

// usage adds up the keys and versions under a prefix, and reports whether a rule overlaps it.
func (m *model) usage(prefix string) (q *kvpb.Quota, ruled bool) {
	q = &kvpb.Quota{}
	for key, kv := range m.current() {
		if strings.HasPrefix(key, prefix) {
			q.Bytes, q.Keys = q.Bytes+bytesOf(kv), q.Keys+1
		}
	}
	for name, rule := range m.rules {
		ruled = ruled || strings.HasPrefix(name.prefix, prefix) || strings.HasPrefix(prefix, name.prefix)
		for key := range rule.lists {
			for _, v := range m.kept(rule, key) {
				if strings.HasPrefix(key, prefix) && !m.isLive(v) {
					q.Bytes += bytesOf(v.Kv)
				}
			}
		}
	}
	return q, ruled
}
