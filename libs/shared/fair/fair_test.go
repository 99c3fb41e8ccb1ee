package fair

import (
	"context"
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

func TestInbox(t *testing.T) {
	for pair, same := range map[[2]string]bool{
		{"_INBOX.AbCdEfGhIjKlMnOpQrStUv.00000001", "_INBOX.AbCdEfGhIjKlMnOpQrStUv.00000002"}: true, // one inbox and tokens
		{"_INBOX.AbCdEfGhIjKl0000000001", "_INBOX.AbCdEfGhIjKl0000000002"}:                   true, // new inboxes of one process
		{"_INBOX.app.AbCdEfGhIjKl.1", "_INBOX.app.AbCdEfGhIjKl.2"}:                           true, // a custom prefix
		{"_INBOX.AbCdEfGhIjKlMnOpQrStUv.00000001", "_INBOX.AbCdEfGhIjKlMnOpQrStUw.00000001"}: false,
		{"_INBOX.AbCdEfGhIjKl0000000001", "_INBOX.AbCdEfGhIjKm0000000001"}:                   false,
		{"a", "b"}:         false,
		{"", "_INBOX.a.b"}: false,
	} {
		if (Inbox(pair[0]) == Inbox(pair[1])) != same {
			t.Errorf("%q: one connection is %v", pair, !same)
		}
	}
}

func TestIdentify(t *testing.T) {
	behind := func(name string) map[string][]string { return map[string][]string{api.HeaderSender: {name}} }
	if Identify("1", behind("a"), "_R_.a.1") != Identify("1", behind("b"), "_R_.b.2") || Identify("1", nil, "") == Identify("2", nil, "") {
		t.Error("a user is not one sender")
	}
	if s := Identify("", behind("10.0.0.1:1"), "_INBOX.gateway.1"); s.Name != "10.0.0.1:1" {
		t.Errorf("a gateway's client is %q", s.Name)
	}
	inbox := "_INBOX." + rand.Text()
	first, second := Identify("", nil, inbox+".1"), Identify("", nil, inbox+".2")
	if !first.New() || second.New() || first.Name != second.Name {
		t.Errorf("the requests of a connection are from %v and %v", first, second)
	}
	for range 1000 {
		if s := Identify("", nil, "_INBOX."+rand.Text()); s.ID != first.ID {
			t.Fatalf("the inbox %q has a share of its own", s.Name)
		}
	}
	if s := Identify("", nil, inbox+".3"); s != second {
		t.Errorf("the connection has become %v", s)
	}
	if n := testing.AllocsPerRun(10, func() { Identify("", nil, inbox) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// sender has columns of its own in a Usage.
func sender(n uint64) Sender { return Sender{ID: n*columns + n} }

func fill(p *Pool, s Sender, n int64) int64 {
	for {
		if own, ok := p.Take(s, n); !ok {
			return own
		}
	}
}

func TestPool(t *testing.T) {
	p := NewPool(1024)
	if own := fill(p, sender(1), 1); own != 1024 {
		t.Errorf("a lone sender gets %d", own)
	}
	if own := fill(p, sender(2), 1); own != 256 {
		t.Errorf("the second gets %d", own)
	}
	p.Add(sender(1), -1024)
	p.Add(sender(2), -256)
	if own, ok := p.Take(sender(1), 5000); !ok || own != 5000 || p.Used() != 5000 {
		t.Errorf("an empty pool: %d, %v", own, ok)
	}

	p = NewPool(24 << 20)
	for n := range uint64(48) {
		p.Take(sender(n), 1<<20)
	}
	if _, ok := p.Take(sender(99), 4096); !ok || p.Used() > 32<<20 {
		t.Errorf("large requests of many senders take %d bytes; a small one is admitted: %v", p.Used(), ok)
	}
}

func TestQueue(t *testing.T) {
	var q Queue[string]
	for _, item := range []string{"a1", "a2", "a3", "b1", "c1", "b2"} {
		q.Push(sender(uint64(item[0])), item)
	}
	if mine, theirs := q.Ahead(sender('d')), q.Ahead(sender('a')); mine != 3 || theirs != 6 {
		t.Errorf("%d items precede an idle sender's, and %d a busy one's", mine, theirs)
	}
	var got []string
	for q.Len() > 0 {
		got = append(got, q.Pop())
	}
	if fmt.Sprint(got) != "[a1 b1 c1 a2 b2 a3]" || len(q.items) != 0 {
		t.Errorf("served %v, %d senders are left", got, len(q.items))
	}
}

func TestSemaphore(t *testing.T) {
	m, admitted := NewSemaphore(1), make(chan uint64)
	m.Acquire(t.Context(), sender(1))
	ended, end := context.WithCancel(t.Context())
	end()
	if m.Acquire(ended, sender(3)) {
		t.Fatal("two hold one slot")
	}
	for i, n := range []uint64{1, 1, 1, 2} {
		go func() {
			m.Acquire(t.Context(), sender(n))
			admitted <- n
		}()
		wait.Until(t.Context(), func() bool {
			m.mu.Lock()
			defer m.mu.Unlock()
			return m.waiting.Len() == i+2
		})
	}
	for _, want := range []uint64{1, 2, 1, 1} {
		m.Release()
		if got := <-admitted; got != want {
			t.Fatalf("sender %d is admitted, want %d", got, want)
		}
	}
}
