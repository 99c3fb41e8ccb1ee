package fanout_test

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tests/testseed"
)

// run plays a random history and gives the first thing that is wrong with what
// watchers delivered.
func run(seed uint64, mutate func(fanout.Message) bool) error {
	w := newWorld(seed, mutate)
	for range 1500 {
		i := w.IntN(2)
		c := w.IntN(len(w.watchers))
		switch w.IntN(24) {
		case 0, 1, 2:
			w.commit()
		case 3, 4, 5, 6, 7:
			w.feed(i, 1+w.IntN(40))
		case 8, 9, 10, 11, 12, 13:
			w.publish()
			w.heal()
		case 14:
			w.now += fanout.BeatEvery
		case 15:
			if w.IntN(8) == 0 {
				w.open(i)
			}
		case 16:
			if w.IntN(8) == 0 {
				w.restart(i)
			}
		case 17:
			w.links[c].cut = true
		case 18:
			if w.watchers[c].asking || w.IntN(10) == 0 {
				w.ask(c) // the answer may be lost: asked again by a timer
			}
		default:
			w.receive(c, w.IntN(10))
		}
	}
	return settle(w)
}

// settle heals everything, lets all of it arrive and checks.
func settle(w *world) error {
	for _, l := range w.links {
		l.cut = false
	}
	for range 8 {
		for api.End(w.revision).After(w.poll.After) {
			w.feed(w.source, 30)
			w.publish()
		}
		w.feed(w.source, len(w.truth))
		w.now += fanout.BeatEvery
		w.publish()
		for i, c := range w.watchers {
			for range 100 {
				w.receive(i, 20)
				if c.asking && len(w.links[i].inbox) == 0 {
					w.ask(i)
				}
			}
		}
	}
	for _, c := range w.watchers {
		if err := w.check(c); err != nil {
			return err
		}
	}
	return nil
}

func TestWatchersGetEverythingOnceInOrder(t *testing.T) {
	for seed := range testseed.Runs(50, 200) {
		if err := run(seed, nil); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// The test above must be able to fail: each of these faults in what is published
// is found within some seeds.
func TestFaultsAreFound(t *testing.T) {
	position := regexp.MustCompile(`\d+\.\d+`)
	since := func(f func(string) string) func(fanout.Message) bool {
		return func(m fanout.Message) bool {
			if s := m.Header[api.HeaderSince]; s != nil {
				m.Header[api.HeaderSince] = []string{f(s[0])}
			}
			return true
		}
	}
	for name, mutate := range map[string]func(fanout.Message) bool{
		"since is always zero": since(func(s string) string { return position.ReplaceAllString(s, "0.0") }),
		"plus is missing":      since(func(s string) string { return strings.ReplaceAll(s, "+", "") }),
		"since of the root is the key's": since(func(s string) string {
			list := strings.Fields(s)
			list[0] = list[len(list)-1]
			return strings.Join(list, " ")
		}),
		"progress is ahead": func(m fanout.Message) bool {
			if m.Subject == api.SubjectProgress {
				p := must(api.ParsePosition(m.Header[api.HeaderThrough][0]))
				m.Header[api.HeaderThrough] = []string{api.End(p.Revision + 1).String()}
			}
			return true
		},
		"no tails": func(m fanout.Message) bool { return !strings.HasPrefix(m.Subject, "kvtail.") },
		"no sequence is left out": func() func(fanout.Message) bool {
			n := 0
			return func(m fanout.Message) bool {
				if m.Subject == api.SubjectProgress {
					n++
					m.Header[api.HeaderSequence] = []string{strconv.Itoa(n)}
				}
				return true
			}
		}(),
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(500) {
				if err := run(seed, mutate); err != nil {
					t.Logf("seed %d: %v", seed, err)
					return
				}
			}
			t.Error("not found")
		})
	}
}
