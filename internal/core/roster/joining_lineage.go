package roster

import "slices"

const (
	// linksMax is how many links (random numbers) a Chain keeps. If a peer has missed more links than that, the last link that
	// the peer knows can no longer be compared with the chain.
	linksMax = 512
	// originsMax is how many different Chains of one node its peers remember.
	originsMax = 16
)

// Chain distinguishes a data directory from an older copy of the directory. It grows by a random number, a "link", at every start
// and periodically. Each link is durable before other nodes learn it. A restored copy continues from an older link than the
// newest one that the other nodes know, so its chain diverges from their record.
type Chain struct {
	// Incarnation identifies the data directory. A new directory starts a new chain.
	Incarnation uint64 `json:"incarnation"`
	Origin      uint64 `json:"origin"` // a random number that identifies the chain
	Number      uint64 `json:"number"` // the sequence number of the newest link
	// Links are the most recent links, with the newest at the end.
	Links []uint64 `json:"links"`
}

// Link is what other nodes remember of a Chain: the chain's Origin, and the sequence number and random value of its newest link.
type Link struct {
	Origin uint64 `json:"origin"`
	Number uint64 `json:"number"`
	ID     uint64 `json:"id"`
}

// Lineage is a data directory's own Chain, together with what the node remembers of the other nodes' chains. Losing a Lineage is
// safe, but a node that starts from an older copy of its directory then goes undetected.
type Lineage struct {
	Chain Chain `json:"chain"`
	// Heard has, for each other node, the newest link of each of its chains. The node's most recent chain is last.
	Heard map[uint64][]Link `json:"heard,omitempty"`
}

// Extend returns the chain with one more random link, which draw provides. If the chain is empty or belongs to another
// incarnation of the data directory, a new chain begins.
func (c Chain) Extend(incarnation uint64, draw func() uint64) Chain {
	if c.Origin == 0 || c.Incarnation != incarnation {
		c = Chain{Incarnation: incarnation, Origin: draw()}
	}
	c.Number++
	c.Links = append(slices.Clone(c.Links), draw())
	c.Links = c.Links[max(0, len(c.Links)-linksMax):]
	return c
}

// Newest returns the chain's newest link, which other nodes remember.
func (c Chain) Newest() Link {
	if len(c.Links) == 0 {
		return Link{}
	}
	return Link{Origin: c.Origin, Number: c.Number, ID: c.Links[len(c.Links)-1]}
}

// Outdated reports whether this chain is proved to be from an older copy of the data directory. heard has the links that another
// node remembers of this node's chains.
func (c Chain) Outdated(heard []Link) bool {
	at := slices.IndexFunc(heard, func(l Link) bool { return l.Origin == c.Origin })
	switch {
	case at < 0:
		return false // the other node does not know this chain
	case at < len(heard)-1 || heard[at].Number > c.Number:
		return true
	}
	back := c.Number - heard[at].Number
	return back < uint64(len(c.Links)) && c.Links[uint64(len(c.Links))-1-back] != heard[at].ID
}

// Hear returns l updated with another node's chain, and whether that has changed anything. An outdated chain is ignored.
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

// Forgotten reports whether a serving leader's reply proves that this node has applied entries that the cluster has lost. A
// leader has every entry that was ever committed, so its commit index cannot be below an index that this node has applied.
// applied is such an index, and term is the highest term that this node knew after it had applied that index.
func (r HelloReply) Forgotten(applied, term uint64) bool {
	return r.Committed > 0 && r.Term >= term && r.Committed < applied
}
