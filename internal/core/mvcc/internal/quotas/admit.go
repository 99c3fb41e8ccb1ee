package quotas

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/libs/api"
)

// demand is what the current command adds to the usage of one quota.
type demand struct {
	amounts
	listed, puts bool
	// putsData says that the command puts a key that is not a lock's contender. The extra allowance for locks,
	// api.LockAllowanceBytes, then does not apply.
	putsData bool
	// mostRetained is an upper bound of what retention rules can add to amounts.bytes.
	mostRetained int64
}

// Admit refuses a command that puts a key under a quota, if all of the command's changes together would exceed that quota.
func (a *Applier) Admit() (err error) {
	if len(a.all) == 0 {
		return nil
	}
	a.demanded = a.demanded[:0]
	for sub := range a.store.Command().Changes {
		key, before, after := a.store.Sizes(sub)
		puts := after > 0 || (after == 0 && string(key) != api.CompactionKey) // compaction must always be possible
		if before < 0 && after < 0 && err == nil {
			// A bucket writes a delete marker even for a key that has no entries. Such a delete frees nothing, so it counts as a
			// put.
			puts, err = a.rules.Writer().Empty(key)
		}
		a.demand(key, before, after, puts, puts && !a.isLock(key, a.store.Lease(sub)))
	}
	if err == nil && slices.ContainsFunc(a.demanded, func(q *quota) bool { return q.demand.puts }) {
		err = a.store.Deferred(func(key []byte, before int64) error {
			a.demand(key, before, -1, false, false)
			return nil
		})
	}
	for _, q := range a.demanded {
		if q.demand.puts && err == nil {
			err = a.admit(q)
		}
		q.demand = demand{}
	}
	return err
}

// isLock reports whether a key with this lease contends for a lock or an election. Both Kvorum's and etcd's clients end such a
// key with a slash and its lease in hex. Before cluster version 7, isLock is always false.
func (a *Applier) isLock(key []byte, lease int64) bool {
	slash := bytes.LastIndexByte(key, '/')
	if lease == 0 || slash < 0 || !capability.LockAllowance.In(a.store.Command().Roster) {
		return false
	}
	named, err := strconv.ParseUint(string(key[slash+1:]), 16, 64)
	return err == nil && named == uint64(lease)
}

func (a *Applier) demand(key []byte, before, after int64, puts, putsData bool) {
	g := growthOf(key, before, after)
	for q := a.all.covering(key); q != nil; q = q.parent {
		d := &q.demand
		if !d.listed {
			d.listed, a.demanded = true, append(a.demanded, q)
		}
		d.amounts = amounts{d.bytes + g.bytes, d.keys + g.keys, d.history + g.history}
		d.mostRetained += (api.MaxNestedRules + 1) * (g.history + int64(len(key)))
		d.puts, d.putsData = d.puts || puts, d.putsData || putsData
	}
}

// admit checks the current command against one quota. The error texts are remembered with message ids, so they must not change
// within a cluster version. They omit the usage, which includes keys that the writer may not read.
func (a *Applier) admit(q *quota) error {
	d, used := q.demand, q.used()
	exceeds := func(used, growth, limit int64) bool { return limit > 0 && growth > 0 && used+growth > limit }
	if a.rules.Rules().Len() > 0 && exceeds(used.bytes, d.bytes+d.mostRetained, q.limit.bytes) {
		growth, err := a.retainedGrowth(q)
		if err != nil {
			return err
		}
		d.bytes += growth
	}
	history := used.history + d.history
	if !d.putsData {
		history -= api.LockAllowanceBytes
	}
	switch {
	case exceeds(used.keys, d.keys, q.limit.keys):
		return api.Errorf(api.KindQuotaExceeded, "the prefix %q would exceed its quota of %d keys: delete keys, or raise the quota",
			q.prefix, q.limit.keys)
	case exceeds(used.bytes, d.bytes, q.limit.bytes):
		return api.Errorf(api.KindQuotaExceeded, "the prefix %q would exceed its quota of %d bytes: delete keys, purge retained versions, or raise the quota",
			q.prefix, q.limit.bytes)
	case exceeds(0, history, q.limit.history): // a full history also refuses a new key, because its later delete adds history and is never refused
		return api.Errorf(api.KindQuotaExceeded, "the prefix %q would exceed its quota of %d bytes of uncompacted history: wait for compaction, or raise the quota",
			q.prefix, q.limit.history)
	}
	return nil
}

// retainedGrowth is what retention rules would add to a quota's bytes for the current command.
func (a *Applier) retainedGrowth(q *quota) (total int64, err error) {
	add := func(key []byte, steps ...retention.UsageStep) error {
		if !bytes.HasPrefix(key, q.prefix) {
			return nil
		}
		growth, err := a.rules.Writer().Growth(key, steps...)
		total += growth
		return err
	}
	var keys [][]byte
	steps := map[string][]retention.UsageStep{} // a transaction can put and delete the same key
	for sub := range a.store.Command().Changes {
		key, before, after := a.store.Sizes(sub)
		earlier := steps[string(key)]
		if earlier == nil {
			keys = append(keys, key)
		}
		steps[string(key)] = append(earlier, retention.UsageStep{Replaced: before, Deleted: after < 0})
	}
	for _, key := range keys {
		if err := add(key, steps[string(key)]...); err != nil {
			return 0, err
		}
	}
	err = a.store.Deferred(func(key []byte, before int64) error {
		return add(key, retention.UsageStep{Replaced: before, Deleted: true})
	})
	return total, err
}
