package replica

import (
	"strconv"
	"testing"
)

// A small write does not wait for the large ones of many other senders, and an urgent one waits
// for none, not even its sender's.
func TestLineOrder(t *testing.T) {
	l, large := newLine(), make([]byte, 1<<20)
	for sender := range 30 {
		l.add(Proposal{Command: large, Sender: strconv.Itoa(sender)})
	}
	l.take(2)
	l.add(Proposal{Sender: "small", Tag: "small"})
	l.add(Proposal{Sender: "7", Priority: Urgent, Tag: "first"})
	l.add(Proposal{Sender: "7", Priority: Urgent, Tag: "second"})
	for i, p := range l.take(3) {
		if want := []string{"first", "second", "small"}[i]; p.Tag != want {
			t.Errorf("proposal %d is %v of sender %s, want %s", i, p.Tag, p.Sender, want)
		}
	}
}

// Small writes that never stop do not starve a large one.
func TestLineServesLargeWrites(t *testing.T) {
	l := newLine()
	l.add(Proposal{Command: make([]byte, 100*proposalBytes), Sender: "large"})
	for range 300 {
		l.add(Proposal{Sender: "small"})
		if l.take(1)[0].Sender == "large" {
			return
		}
	}
	t.Error("it still waits after three times its cost")
}
