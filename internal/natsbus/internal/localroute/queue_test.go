package localroute

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/kvorum/kvorum/libs/shared/fair"
)

// tally lists the data of the messages that were served and refused.
type tally struct {
	Handler
	served, refused []string
}

func (h *tally) Message(m *Msg) { h.served = append(h.served, string(m.Data)) }
func (h *tally) Refuse(m *Msg)  { h.refused = append(h.refused, string(m.Data)) }

func (h *tally) Written(m *Msg) string { return m.Subject }

func sameName(account string) string { return account }

func TestSendersTakeTurnsOnABusyRoute(t *testing.T) {
	var h tally
	var serve func()
	behind, buffer := false, []byte{0}
	in := &input{user: sameName, Handler: &h, behind: func() bool { return behind }, start: func(f func()) { serve = f }, shares: fair.NewPool(4 * messageBytes)}
	send := func(account, inbox, messages string) {
		for _, buffer[0] = range []byte(messages) {
			in.Message(&Msg{Account: account, Reply: inbox + ".x." + string(buffer), Data: buffer})
		}
	}
	send("", "flood", "a")
	behind = true
	send("", "flood", "bcde")
	behind = false
	send("7", "flood", "N")
	serve()
	send("", "flood", "f")
	if got := fmt.Sprint(h.served, h.refused); got != "[a b N c d f] [e]" || in.shares.Used() != 0 {
		t.Errorf("served and refused: %s; %d bytes are still counted", got, in.shares.Used())
	}
}

// a to c are plain writes to one target, X and Y other writes to it, and n and o writes to another.
func TestPlainWritesKeepTheirOrderOnABusyRoute(t *testing.T) {
	var h tally
	var serve func()
	in := &input{user: sameName, Handler: &h, behind: func() bool { return true }, start: func(f func()) { serve = f }, shares: fair.NewPool(1 << 20)}
	for _, m := range []string{"1 a", "1 b", "1 X one.x.1", "1 Y one.x.2", "1 c", "2 n two.x.1", "2 o two.x.2"} {
		fields := append(strings.Fields(m), "")
		in.Message(&Msg{Subject: fields[0], Data: []byte(fields[1]), Reply: fields[2]})
	}
	serve()
	if got := strings.Join(h.served, ""); got != "abnXYoc" || len(in.plainWrites) > 0 {
		t.Errorf("served %s; %v are still counted", got, in.plainWrites)
	}
}

func TestUnrelatedInboxesAreOneSender(t *testing.T) {
	in := input{user: sameName}
	var m Msg
	for i := 0; !m.Sender.New(); i++ {
		m = Msg{Reply: fmt.Sprintf("unrelated.%d.x", i)}
		in.identify(&m)
		if m.Sender.New() && i < newSendersPerSecond || i > 100*newSendersPerSecond {
			t.Fatalf("inbox %d has the sender %v", i, m.Sender)
		}
	}
}

func TestRepliesTakeTurnsOnABusyRoute(t *testing.T) {
	const size = 2 * bufferBytes
	r := &Route{cfg: Config{DefaultAccount: "KV"}, largeReplies: fair.NewPool(4 * size), smallReplies: fair.NewPool(size), out: make([]byte, backlogBusy+1)}
	r.pending = sync.NewCond(&r.mu)
	send := func(sender string, size int) bool {
		return r.Send(&Outgoing{Inbox: sender, Data: make([]byte, size), Sender: fair.Named(sender)})
	}
	sent := 0
	for sent < 10 && send("flood", size) {
		sent++
	}
	if sent != 3 || !send("flood", 100) || !send("neighbour", size) {
		t.Fatalf("the flood gets %d replies, or its error or the neighbour's reply is dropped", sent)
	}
	r.takeReplies(nil)
	if _, next := r.takeReplies(nil); !bytes.HasPrefix(next, []byte("RMSG KV neighbour ")) {
		t.Errorf("the second reply is %.30q", next)
	}
}
