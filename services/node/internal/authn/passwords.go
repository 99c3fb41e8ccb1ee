package authn

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"sync"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

const (
	// connectTimeout is how long a new connection may wait for its password check. Stock clients
	// give up after two seconds, and after a restart thousands connect at once.
	connectTimeout = time.Second
	// checkedMax bounds the cache of results.
	checkedMax = 20_000
)

// passwords verifies passwords. bcrypt takes tens of milliseconds, so concurrency is limited, and sources such as client hosts
// are served fairly: one source that guesses passwords cannot lock out the others. Results are cached under an HMAC with a random
// key of this process, so reconnects and repeated wrong passwords are cheap.
type passwords struct {
	hashing *fair.Semaphore
	ofRoot  *fair.Semaphore // used instead of hashing for root, so that the logins of others cannot lock root out
	key     [32]byte

	mu      sync.Mutex
	checked map[[sha256.Size]byte]bool
}

func newPasswords(atOnce int) *passwords {
	p := &passwords{hashing: fair.NewSemaphore(atOnce), ofRoot: fair.NewSemaphore(1), checked: map[[sha256.Size]byte]bool{}}
	_, _ = rand.Read(p.key[:]) // never fails
	return p
}

// dummyHash is checked for users without a password, so that timing does not reveal user names.
var dummyHash = []byte("$2a$10$fvv5YJzUdAUdwL..bvl3juJPmCVWE0jYtpRpLcke.Wm2vGxH8mnP.")

// verify reports whether a password matches a hash. Nothing matches an empty hash.
func (p *passwords) verify(ctx context.Context, from, name, password string, hashed []byte) (right bool, err error) {
	exists := len(hashed) > 0
	if !exists {
		hashed = dummyHash
	}
	code := p.code(name, password, hashed)
	right, known := p.recall(code)
	if !known {
		slots := p.hashing
		if name == auth.Root {
			slots = p.ofRoot
		}
		err = inTurn(ctx, slots, from, func() {
			right, known = p.recall(code)
			if !known { // another client may have filled the cache
				right = bcrypt.CompareHashAndPassword(hashed, []byte(password)) == nil
				p.remember(code, right)
			}
		})
	}
	return right && exists, err
}

var errLoginsWait = api.Errorf(api.KindOverloaded, "too many pending password checks: try again in a moment")

// hash runs fn, which hashes a password, once a slot of p.hashing is free. It fails if ctx ends first.
func (p *passwords) hash(ctx context.Context, from string, fn func()) error {
	return inTurn(ctx, p.hashing, from, fn)
}

func inTurn(ctx context.Context, slots *fair.Semaphore, from string, fn func()) error {
	if !slots.Acquire(ctx, fair.Named(from)) {
		return errLoginsWait
	}
	defer slots.Release()
	fn()
	return nil
}

func (p *passwords) code(name, password string, hashed []byte) (code [sha256.Size]byte) {
	mac := hmac.New(sha256.New, p.key[:])
	for _, part := range []string{name, string(hashed), password} {
		// Each part is prefixed with its length, because a name or password can contain any separator.
		fmt.Fprintf(mac, "%d:%s", len(part), part)
	}
	return [sha256.Size]byte(mac.Sum(nil))
}

func (p *passwords) recall(code [sha256.Size]byte) (right, known bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	right, known = p.checked[code]
	return right, known
}

func (p *passwords) remember(code [sha256.Size]byte, right bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.checked) >= checkedMax {
		clear(p.checked) // the passwords are simply verified again
	}
	p.checked[code] = right
}
