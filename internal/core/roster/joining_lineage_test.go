package roster

import "testing"

// numbers draws 1, 2, 3, ...
func numbers() func() uint64 {
	var n uint64
	return func() uint64 { n++; return n }
}

// What another node remembers tells an older copy from a directory that it has not heard
// of for a while.
func TestOutdated(t *testing.T) {
	draw := numbers()
	extend := func(c Chain, incarnation uint64, times int) Chain {
		for range times {
			c = c.Extend(incarnation, draw)
		}
		return c
	}
	first := extend(Chain{}, 1, 3)
	later := extend(first, 1, 2)
	anew := extend(later, 2, 1)
	for name, in := range map[string]struct {
		sent []Chain // to the other node, one after the other
		now  Chain
		want bool
	}{
		"nothing is known":                     {nil, extend(first, 1, 1), false},
		"the next start":                       {[]Chain{later}, extend(later, 1, 1), false},
		"told again":                           {[]Chain{later}, later, false},
		"the other was away":                   {[]Chain{first}, extend(later, 1, 7), false},
		"the other was away for too long":      {[]Chain{first}, extend(later, 1, 2*linksMax), false},
		"a copy of before":                     {[]Chain{first, later}, extend(first, 1, 1), true},
		"a copy that was started often, alone": {[]Chain{first, later}, extend(first, 1, 9), true},
		"a copy as it was":                     {[]Chain{later}, first, true},
		"the directory began anew":             {[]Chain{later}, anew, false},
		"a copy of before it began anew":       {[]Chain{later, anew}, extend(later, 1, 1), true},
		"its chain is lost":                    {[]Chain{later}, extend(Chain{}, 1, 1), false},
		"all were put back together":           {[]Chain{first}, extend(first, 1, 1), false},
	} {
		var l Lineage
		for _, c := range in.sent {
			l, _ = l.Hear(7, c)
		}
		if got := in.now.Outdated(l.Heard[7]); got != in.want {
			t.Errorf("%s: %v", name, got)
		}
		next, changed := l.Hear(7, in.now)
		if changed && in.want {
			t.Errorf("%s: an older copy is remembered", name)
		}
		if !in.want && in.now.Outdated(next.Heard[7]) {
			t.Errorf("%s: what was told is held against the node", name)
		}
	}
}

// A leader proves that something was forgotten only if it is at least as new as the node.
func TestForgotten(t *testing.T) {
	for _, in := range []struct {
		leader        HelloReply
		applied, term uint64
		want          bool
	}{
		{HelloReply{Term: 5, Committed: 90}, 100, 5, true},
		{HelloReply{Term: 6, Committed: 90}, 100, 5, true},
		{HelloReply{Term: 5, Committed: 100}, 100, 5, false},
		{HelloReply{Term: 4, Committed: 90}, 100, 5, false}, // was deposed, and does not know
		{HelloReply{Term: 6}, 100, 5, false},                // does not serve yet
	} {
		if got := in.leader.Forgotten(in.applied, in.term); got != in.want {
			t.Errorf("%+v: %v", in, got)
		}
	}
}
