package maintenance

import (
	"fmt"
	"time"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api"
)

const (
	// measureAboveBytes is the cost above which a command makes a nearly full node measure its space again.
	measureAboveBytes = 256 << 10
	// ownReservationFor is how long disk space stays reserved for a command that the node proposes itself.
	ownReservationFor = time.Second
	// postponeFor is how long the expiry of a large lease is postponed if there is no space to delete its keys. Each attempt
	// reads all of those keys, which is slow.
	postponeFor = 5 * time.Second
)

// Reservation is the space that an admitted command may need. It counts as used until Release.
type Reservation struct{ grows, rows, copies int64 }

// Admit reserves the space for a write, or refuses it if this node or another voter lacks disk space or quota. To estimate the
// cost of a delete, it may read the keys to be deleted, but only if permitted returns true.
func (s *Space) Admit(c *command.Command, entryBytes int, permitted func() bool) (Reservation, error) {
	if c == nil {
		return Reservation{}, nil
	}
	p := s.raft.State()
	adds := s.quota.bytes > 0 && p.AddsData(c)
	if adds {
		entryBytes += mvcc.SumBytes(c)
	}
	if adds && !s.quota.admit(entryBytes, s.store.State().Bytes) {
		return Reservation{}, s.refusal(p, true)
	}
	cost, err := p.Cost(c, c.GetPut() == nil && s.least().Scarce() && permitted())
	if err != nil {
		return Reservation{}, err
	}
	if cost.DeleteBytes+cost.RuleBytes+cost.CopyBytes > measureAboveBytes && s.nearlyFull() {
		s.check()
	}
	r, err := s.reserve(p, c, cost)
	if adds {
		r.grows = int64(entryBytes)
	}
	return r, err
}

// Fits reports whether all voters have the space for a command that the node proposes itself.
func (s *Space) Fits(c *command.Command) bool {
	if !s.least().Scarce() {
		return true
	}
	lease := c.GetExpire().GetLease()
	if _, waits := s.postponed.Load(lease); waits {
		return false
	}
	p := s.raft.State()
	cost, err := p.Cost(c, true)
	if err != nil {
		return false
	}
	r, err := s.reserve(p, c, cost)
	if err == nil {
		time.AfterFunc(ownReservationFor, func() { s.Release(r, false) })
	} else if lease != 0 && cost.DeleteBytes > measureAboveBytes {
		// A large lease can need more than the free space while no alarm is raised. This warning is then the only sign of why its
		// keys remain.
		s.Log.Warn("an expired lease keeps its keys, because a voter lacks the space to delete them: add disk space, or delete them in parts",
			"lease", fmt.Sprintf("%016x", uint64(lease)), "neededBytes", cost.DeleteBytes+cost.RuleBytes)
		s.postponed.Store(lease, nil)
		time.AfterFunc(postponeFor, func() { s.postponed.Delete(lease) })
	}
	return err == nil
}

// reserve reserves the disk space that a command may need while it is in flight, or refuses the command.
func (s *Space) reserve(p *mvcc.Published, c *command.Command, cost mvcc.Cost) (_ Reservation, err error) {
	// The cost assumes values of the default size.
	r := Reservation{rows: cost.DeleteBytes + cost.RuleBytes, copies: max(cost.CopyBytes, cost.CopyBytes*int64(s.MaxRequestBytes)/api.MaxRequestBytes)}
	others := s.rowsInFlight.Add(r.rows) - r.rows
	s.copiesInFlight.Add(r.copies)
	space := s.least()
	s.proposeAlarm(p, space)
	switch {
	case !p.Fits(c, cost, space):
		err = s.refusal(p, space.Low && p.AddsData(c))
	case !space.Covers(cost, others):
		err = api.Errorf(api.KindOverloaded, "the deletes in progress may need all the space that is left: try again")
	case space.Low && c.GetPut() != nil && p.RemovingRules(): // the put of api.CompactionKey
		err = api.Errorf(api.KindUnavailable, "the versions of a removed rule or bucket are still being deleted: try again%s", uncopied(p))
	default:
		return r, nil
	}
	s.Release(r, false)
	return Reservation{}, err
}

// Release ends the reservation of a command that has been answered.
func (s *Space) Release(r Reservation, succeeded bool) {
	if succeeded {
		s.quota.wrote(int(r.grows))
	}
	s.rowsInFlight.Add(-r.rows)
	s.copiesInFlight.Add(-r.copies)
}

// proposeAlarm proposes, if space is low, the sweep command that makes later commands stop copying values for retention rules.
// The next regular sweep would do the same, but proposeAlarm does not wait for it.
func (s *Space) proposeAlarm(p *mvcc.Published, space mvcc.Space) {
	sweep := p.AlarmSweep(space)
	if sweep == nil || !s.raft.Role().Serving || s.alarmProposed.Swap(p.Index) == p.Index {
		return
	}
	s.submit(sweep)
}

// nearlyFull reports whether deletes could use up this node's space before the next check.
func (s *Space) nearlyFull() bool {
	room, _ := s.quota.left()
	return room < nearBytes || s.Free() < s.MinFreeBytes+nearBytes
}

// least returns the remaining space of the cluster: each field has the smallest value among all voters.
func (s *Space) least() mvcc.Space {
	own := s.report()
	space := mvcc.Space{Low: own.OverQuota || len(s.raft.State().Roster.GetAlarms()) > 0, CopyBytes: own.CopyBytes, SpareBytes: own.SpareBytes, DeleteBytes: own.DeleteBytes}
	for _, r := range s.others.all() {
		space.Low = space.Low || r.OverQuota
		if r.measured() || r.OverQuota {
			space.CopyBytes = min(space.CopyBytes, r.CopyBytes)
		}
		if r.measured() {
			space.SpareBytes, space.DeleteBytes = min(space.SpareBytes, r.SpareBytes), min(space.DeleteBytes, r.DeleteBytes)
		}
	}
	space.Busy = s.copiesInFlight.Load() > max(space.CopyBytes, 0)
	return space
}

// refusal returns the no_space error for a write. It names the cause, and the ways to free space.
func (s *Space) refusal(p *mvcc.Published, addsData bool) error {
	const reclaim = "then run kvorum defrag --compact"
	if alarms := p.Roster.GetAlarms(); addsData && len(alarms) > 0 {
		return api.Errorf(api.KindNoSpace, "the no_space alarm with the id %016x was raised by hand: clear it with etcdctl alarm disarm, or with clear_alarm in %s", alarms[0], api.SubjectMemberUpdate)
	}
	if addsData {
		return api.Errorf(api.KindNoSpace, "%s, or free space: delete keys, purge the versions that retention rules and buckets keep "+
			"(kvorum retain lists them; kvorum retain PREFIX --purge --compact), %s%s", s.cause(), reclaim, uncopied(p))
	}
	return api.Errorf(api.KindNoSpace, "%s. Even a delete takes space until it is compacted. To free space, remove the retention rules and buckets "+
		"that keep deleted keys (kvorum retain lists them; kvorum retain PREFIX --remove, nats kv del BUCKET), delete fewer keys at a time "+
		"(kvorum del --prefix --parts), %s and repeat", s.cause(), reclaim)
}

func uncopied(p *mvcc.Published) string {
	if prefix, ok := p.Uncopied(); ok {
		return fmt.Sprintf(". Deleted values under %q wait to be retained: until they are purged, later deletes free nothing", prefix)
	}
	return ""
}

// cause says which node lacks disk space or quota, and how to add more.
func (s *Space) cause() string {
	overQuota := func(name string) string {
		return fmt.Sprintf("the storage quota (--quota-bytes) of %s is exceeded: raise the quota", name)
	}
	switch {
	case s.low.Load():
		return fmt.Sprintf("%s has %d MiB of free disk space, less than --min-free-bytes (%d MiB): add disk space", s.view.Name, s.Free()>>20, s.MinFreeBytes>>20)
	case s.quota.over.Load():
		return overQuota(s.view.Name)
	}
	for id, r := range s.others.all() {
		if r.LowDisk {
			return s.view.NameOf(id) + " has less free disk space than --min-free-bytes: add disk space"
		} else if r.OverQuota {
			return overQuota(s.view.NameOf(id))
		}
	}
	return "a node has too little space left for this request"
}
