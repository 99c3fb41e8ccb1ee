package sim

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// additions checks what the additions of an entry do to the timers of their keys. They start them again below
// capability.AdditionsKeepDeadlines, and leave them alone from then on. That such a key still expires is checked by judge.end.
func (k *kv) additions(e mvcc.Entry, a *mvcc.Applied) {
	for i, c := range e.Commands {
		res := a.Results[0][i]
		if res.Err != nil || res.Duplicate {
			continue
		}
		if c.GetChange().GetRaise().GetVersion() == uint32(capability.AdditionsKeepDeadlines) {
			k.h.DeadlinesKeptFrom = res.Revision + 1
		}
		put := c.GetPut()
		if put == nil || put.Add == nil || put.TtlMillis != 0 || res.Response.(*kvpb.PutResponse).Kv.TtlMillis == 0 {
			continue
		}
		restarted := slices.ContainsFunc(a.Timers, func(t mvcc.Timer) bool {
			return !t.Gone && bytes.Equal(t.Key, put.Key) && t.Generation == uint64(res.Revision)
		})
		if restarted != (k.h.DeadlinesKeptFrom == 0) {
			k.w.fail("the addition at revision %d has restarted its key's timer: %t", res.Revision, restarted)
		}
		k.w.report.RestartedTTLs += one(restarted)
		k.w.report.KeptDeadlines += one(!restarted)
	}
}
