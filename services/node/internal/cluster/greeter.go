package cluster

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// HelloEvery is how often a starting node repeats its Hello to the other members. WaitingNotice is how often it logs that it
	// is still waiting.
	HelloEvery    = 100 * time.Millisecond
	WaitingNotice = 5 * time.Second
)

// Decide sends Hello to the other members until their replies decide how this node starts. While it waits, it periodically calls
// waiting with the names of the members that do not respond. It fails if waiting returns an error, or when ctx ends.
func (p *Peers) Decide(ctx context.Context, self roster.Self, waiting func(d roster.JoinDecision, missing string) error) (roster.JoinDecision, error) {
	ticker := time.NewTicker(HelloEvery)
	defer ticker.Stop()
	noticed := time.Now()
	var reminder Reminder
	for since := (roster.Since{}); ; {
		replies := p.Hello(ctx, roster.Hello{Node: self.ID, Incarnation: self.Incarnation, After: since.Term})
		if ctx.Err() != nil {
			return roster.JoinDecision{}, ctx.Err()
		}
		d := roster.DecideJoin(self, replies, since)
		if d.Outcome != roster.WaitFounders && d.Outcome != roster.WaitLeader {
			return d, nil
		}
		reminder.Observe(p.view.Options.Log, time.Now(), lostMajorityAdvice(p.view.Roster(), self.ID, replies))
		since = d.Since
		if time.Since(noticed) >= WaitingNotice {
			noticed = time.Now()
			if advice := p.duplicateAdvice(); advice != "" {
				p.view.Options.Log.Warn(advice)
			} else if err := waiting(d, p.Missing(replies)); err != nil {
				return d, err
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

// Hello sends h to all other members, and returns the replies. It adopts a newer roster from the replies, so the next call also
// reaches that roster's members.
func (p *Peers) Hello(ctx context.Context, h roster.Hello) map[uint64]roster.HelloReply {
	h.Version = roster.Supported()
	replies := p.Broadcast[roster.HelloReply](ctx, SubjectHello, h)
	// A node without a cluster UID may have routes to two clusters. It adopts the UID of the newest roster, and the bus then
	// refuses the other cluster.
	uid := cmp.Or(p.view.Roster().GetUid(), roster.Newest(nil, replies).GetUid())
	for id, r := range replies {
		if r.Incarnation == 0 || (roster.Hello{UID: uid}).OtherCluster(r) {
			delete(replies, id)
		} else if r.Users {
			p.view.AuthEnabled.Store(true)
		}
	}
	if r := roster.Newest(nil, replies); r != nil && p.view.Learn(r) {
		if err := p.SetMembers(p.view.PeerAddresses(), r.Removed); err != nil {
			p.view.Options.Log.Warn("cannot update the routes to the members", "error", err)
		}
	}
	return replies
}

// Missing returns the names of the other members that have not replied, or have replied that their data is corrupt, for use in a
// message.
func (p *Peers) Missing(replies map[uint64]roster.HelloReply) string {
	var names []string
	for _, m := range p.view.Others() {
		switch r, ok := replies[m.Id]; {
		case !ok:
			name := DisplayName(m)
			if trouble := p.Trouble(m.Id); trouble != "" {
				name += " (" + trouble + ")"
			}
			names = append(names, name)
		case r.State == roster.StateDamaged:
			names = append(names, DisplayName(m)+" (also corrupt)")
		}
	}
	if names == nil {
		return "none"
	}
	return strings.Join(names, ", ")
}

// WarnIfUnreachable logs what to do while no other member is reachable, until ctx ends.
func (p *Peers) WarnIfUnreachable(ctx context.Context) {
	var reminder Reminder
	for now := range wait.Every(ctx, time.Second) {
		advice := ""
		if others := p.view.Others(); len(others) > 0 && !slices.ContainsFunc(others, func(m *command.Member) bool { return p.Reachable(m.Id) }) {
			advice = cmp.Or(p.duplicateAdvice(), movedAdvice(p.view.Roster()))
		}
		reminder.Observe(p.view.Options.Log, now, advice)
	}
}

// duplicateAdvice says what to do if a member refuses this process as a second one with its name. Otherwise it returns "".
func (p *Peers) duplicateAdvice() string {
	if !slices.ContainsFunc(p.view.Others(), func(m *command.Member) bool { return p.RefusedAsDuplicate(m.Id) }) {
		return ""
	}
	return "another process is running as " + p.view.Name + ", so the members refuse this one until that has stopped or no longer answers: " +
		"stop one of the two, or start this one with another --name and an empty --data-dir"
}
