package sim

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// tenantDir has the only keys whose quotas are small enough to refuse writes.
const tenantDir = "/cap/"

// quotas is an administrator who sets and removes quotas, a tenant who writes against them, and a
// leader that counts existing keys.
func (w *world) quotas() {
	if n := w.leader(); n != nil && n.whole() && n.machine.Published().RequireQuotas() == nil {
		c := w.quotaCommand(n.machine.Published())
		n.arrive(func() { n.propose(c, &request{applied: func(mvcc.Result) {}, refuse: func() {}}) })
	}
	if !w.ending {
		w.after(w.between(20, 400), w.quotas)
	}
}

func (w *world) quotaCommand(p *mvcc.Published) *command.Command {
	key := fmt.Appendf(nil, tenantDir+"%d/%d", w.rng.IntN(2), w.rng.IntN(6))
	r := &kvpb.QuotaSetRequest{Prefix: key[:len(tenantDir)+w.rng.IntN(2)], MaxKeys: 1 + w.rng.Int64N(6), MaxBytes: w.rng.Int64N(200)}
	switch step := p.QuotaStep(); {
	case step != nil:
		return step
	case w.chance(60):
		return &command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: key, Value: make([]byte, w.rng.IntN(40))}}}
	case w.chance(40):
		return &command.Command{Op: &command.Command_DeleteRange{DeleteRange: &kvpb.DeleteRangeRequest{Key: key}}}
	case w.chance(20):
		r = &kvpb.QuotaSetRequest{Prefix: r.Prefix, Remove: true}
	case w.chance(30): // it counts the keys of all other clients
		r = &kvpb.QuotaSetRequest{Prefix: []byte("/"), MaxKeys: 1 << 40}
	}
	return &command.Command{Op: &command.Command_QuotaSet{QuotaSet: r}}
}

// quotas compares the usage after an entry with the events of all entries. Digests compare it between nodes.
func (j *judge) quotas(e mvcc.Entry, a *mvcc.Applied) {
	for _, ev := range a.Events {
		delete(j.sizes, string(ev.Kv.Key))
		if ev.Type == kvpb.Event_PUT {
			j.sizes[string(ev.Kv.Key)] = int64(len(ev.Kv.Key) + len(ev.Kv.Value))
		}
	}
	for _, res := range a.Results[0] {
		j.w.report.OverQuota += one(res.Err != nil && res.Err.Kind == api.KindQuotaExceeded)
	}
	p, before := j.ref.machine.Published(), j.lastQuotas
	list, _ := p.Quotas(nil)
	rules, _ := p.Retention(nil)
	retains := len(rules.Rules) > 0 || p.RemovingRules()
	changed := slices.ContainsFunc(e.Commands, func(c *command.Command) bool { return c.GetQuotaSet() != nil })
	j.lastQuotas = list.Quotas
	for i, q := range list.Quotas {
		keys, size := j.live(q.Prefix)
		if !q.Counting && (q.Keys != keys || q.Bytes < size || q.Bytes > size && !retains) {
			j.w.fail("the quota %v has %d live keys of %d bytes", q, keys, size)
		}
		if !changed && !before[i].Counting && q.Keys > max(q.MaxKeys, before[i].Keys) {
			j.w.fail("the quota %v has grown from %d keys", q, before[i].Keys)
		}
	}
}

func (j *judge) live(prefix []byte) (keys, size int64) {
	for key, n := range j.sizes {
		if bytes.HasPrefix([]byte(key), prefix) {
			keys, size = keys+1, size+n
		}
	}
	return keys, size
}
