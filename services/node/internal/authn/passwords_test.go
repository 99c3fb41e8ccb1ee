package authn

import (
	"context"
	"testing"
	"testing/synctest"

	"golang.org/x/crypto/bcrypt"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

func TestPasswords(t *testing.T) { synctest.Test(t, testPasswords) }

func testPasswords(t *testing.T) {
	p := newPasswords(1)
	hash, err := bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost)
	must.OK(t, err)
	for range 2 { // the second time from memory
		for _, c := range []struct {
			password string
			hash     []byte
			want     bool
		}{{"secret", hash, true}, {"wrong", hash, false}, {"", hash, false}, {"secret", nil, false}, {"", nil, false}} {
			if right, err := p.verify(t.Context(), "here", "alice", c.password, c.hash); err != nil || right != c.want {
				t.Errorf("password %q, with a hash: %v: %v, %v", c.password, c.hash != nil, right, err)
			}
		}
	}
	// All processors are busy permanently: what is known needs none.
	p.hashing.Acquire(t.Context(), fair.Sender{})
	if right, err := p.verify(t.Context(), "here", "alice", "secret", hash); err != nil || !right {
		t.Errorf("a password that was right: %v, %v", right, err)
	}
	if right, err := p.verify(t.Context(), "here", "alice", "wrong", hash); err != nil || right {
		t.Errorf("a password that was wrong: %v, %v", right, err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), connectTimeout)
	defer cancel()
	if _, err := p.verify(ctx, "here", "alice", "another", hash); api.KindOf(err) != api.KindOverloaded {
		t.Errorf("a password that cannot be checked in time: %v", err)
	}
	if right, err := p.verify(t.Context(), "here", "root", "secret", hash); err != nil || !right {
		t.Errorf("root's password while the others wait: %v, %v", right, err)
	}
}

// Who comes from elsewhere waits for one check of each other source, however many wait already.
func TestPasswordsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPasswords(1)
		var order []string // only who has the processor adds to it
		come := func(from string, fn func()) {
			go func() {
				if err := p.hash(t.Context(), from, func() { order = append(order, from); fn() }); err != nil {
					t.Error(err)
				}
			}()
			synctest.Wait()
		}
		first := make(chan struct{})
		come("crowd", func() { <-first })
		for range 20 {
			come("crowd", func() {})
		}
		come("elsewhere", func() {})
		close(first)
		synctest.Wait()
		if len(order) != 22 || order[2] != "elsewhere" {
			t.Errorf("the order was %q", order)
		}
	})
}

// The cached result for one name must not count for another, whichever bytes the name and the password contain.
func TestCacheKeysOfDifferentLoginsDiffer(t *testing.T) {
	p := newPasswords(1)
	ofUnknownUser := p.code("root\x00hash\x00a", "b", dummyHash)
	ofRoot := p.code("root", "a\x00"+string(dummyHash)+"\x00b", []byte("hash"))
	if ofUnknownUser == ofRoot {
		t.Error("two different logins have the same cache key")
	}
}
