package cluster

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
)

// A restore discards writes, so it is advised only if the cluster certainly cannot recover.
func TestLostMajority(t *testing.T) {
	// Node 1 has no data. The others are members, empty, damaged or silent.
	for others, want := range map[string]bool{
		"me": true, "md": true, "m": true, "mmee": true, "mme": true,
		"mm": false, "ms": false, "mmes": false, "mmmm": false, "ee": false,
	} {
		r, replies := &command.Roster{}, map[uint64]roster.HelloReply{}
		for i, kind := range "s" + others {
			id := uint64(i + 1)
			r.Members = append(r.Members, &command.Member{Id: id, Name: fmt.Sprint("n", id), ClientAddress: fmt.Sprint("h:", id)})
			r.Voters = append(r.Voters, id)
			if state, answers := map[rune]string{'m': roster.StateMember, 'e': "", 'd': roster.StateDamaged}[kind]; answers {
				replies[id] = roster.HelloReply{State: state}
			}
		}
		if got := lostMajorityAdvice(r, 1, replies); (got != "") != want || want && !strings.Contains(got, "--server h:2 ") {
			t.Errorf("%s: %q", others, got)
		}
	}
}

func TestMovedNamesBothSettings(t *testing.T) {
	standby := &command.Member{Id: 4, Name: "far", StaysLearner: true, Incarnation: roster.StandbyIncarnation(1)}
	got := movedAdvice(&command.Roster{Members: []*command.Member{{Id: 1, Name: "b"}, {Id: 2}, {Id: 3, Name: "a"}, standby}})
	for _, want := range []string{"--peers a=HOST:PORT,b=HOST:PORT`", "--join", "docs/operate/addresses.md"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
}

func TestReminder(t *testing.T) {
	var out strings.Builder
	var r Reminder
	log := slog.New(slog.NewTextHandler(&out, nil))
	for _, step := range []struct {
		second int64
		advice string
		lines  int
	}{{1, "a", 0}, {5, "", 0}, {7, "a", 0}, {12, "a", 1}, {71, "a", 1}, {72, "a", 2}} {
		r.Observe(log, time.Unix(step.second, 0), step.advice)
		if got := strings.Count(out.String(), "\n"); got != step.lines {
			t.Fatalf("%d lines after %+v", got, step)
		}
	}
}
