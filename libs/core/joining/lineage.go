package joining

import "slices"

const (
	// linksMax is how many links a chain keeps. A node that has missed more cannot compare the chain with the link
	// that it knows.
	linksMax = 512
	// originsMax is how many chains are remembered of a node.
	originsMax = 16
)

// Chain distinguishes a data directory from an older copy of it. It grows by a random link at every start and
// periodically; each link is durable before other nodes learn it. A restored copy continues from an older link
// than they know, so its chain diverges.
type Chain struct {
	// Incarnation is the directory's: a new directory has another chain.
	Incarnation uint64 `json:"incarnation"`
	Origin      uint64 `json:"origin"` // drawn with the chain
	Number      uint64 `json:"number"` // of the newest link
	// Links are the last ones, the newest at the end.
	Links []uint64 `json:"links"`
}

// Link is what other nodes remember of a chain.
type Link struct {
	Origin uint64 `json:"origin"`
	Number uint64 `json:"number"`
	ID     uint64 `json:"id"`
}

// Lineage is what a data directory knows of its own past and of the others'. It may be
// lost: then nothing is known.
type Lineage struct {
	Chain Chain `json:"chain"`
	// Heard are the newest links of other nodes' chains, the last chain at the end.
	Heard map[uint64][]Link `json:"heard,omitempty"`
}

// Extend adds a link. An empty chain, or one of another incarnation, starts over.
func (c Chain) Extend(incarnation uint64, draw func() uint64) Chain {
	if c.Origin == 0 || c.Incarnation != incarnation {
		c = Chain{Incarnation: incarnation, Origin: draw()}
	}
	c.Number++
	c.Links = append(slices.Clone(c.Links), draw())
	c.Links = c.Links[max(0, len(c.Links)-linksMax):]
	return c
}

// Newest is what others are to remember.
func (c Chain) Newest() Link {
	if len(c.Links) == 0 {
		return Link{}
	}
	return Link{Origin: c.Origin, Number: c.Number, ID: c.Links[len(c.Links)-1]}
}

// Outdated reports whether the links that another node knows prove that this chain is from an older copy of
// the directory.
func (c Chain) Outdated(heard []Link) bool {
	at := slices.IndexFunc(heard, func(l Link) bool { return l.Origin == c.Origin })
	switch {
	case at < 0:
		return false // nothing is known
	case at < len(heard)-1 || heard[at].Number > c.Number:
		return true
	}
	back := c.Number - heard[at].Number
	return back < uint64(len(c.Links)) && c.Links[uint64(len(c.Links))-1-back] != heard[at].ID
}

// Hear returns l updated with a node's chain, and whether it has changed. The chain of an older copy is
// ignored.
func (l Lineage) Hear(node uint64, c Chain) (next Lineage, changed bool) {
	heard, newest := l.Heard[node], c.Newest()
	if newest.Origin == 0 || c.Outdated(heard) || (len(heard) > 0 && heard[len(heard)-1] == newest) {
		return l, false
	}
	if n := len(heard); n > 0 && heard[n-1].Origin == newest.Origin {
		heard = heard[:n-1]
	}
	heard = append(slices.Clone(heard), newest)
	next = Lineage{Chain: l.Chain, Heard: map[uint64][]Link{node: heard[max(0, len(heard)-originsMax):]}}
	for id, links := range l.Heard {
		if id != node {
			next.Heard[id] = links
		}
	}
	return next, true
}

// Forgotten reports whether a leader that serves proves that this node has applied what
// the cluster has forgotten: every leader has all that was ever committed. applied is an
// index, term the highest that the node knew after it had applied that.
func (r Reply) Forgotten(applied, term uint64) bool {
	return r.Committed > 0 && r.Term >= term && r.Committed < applied
}
