package longlived

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// checkInterval is between two reads, new watches or lock acquisitions of a client.
const checkInterval = 500 * time.Millisecond

// Sequence has one client write a step at every interval, and another one read and watch them.
func (g *Group) Sequence(name string, writer, reader Client, headBytes int, interval time.Duration) {
	s := &sequence{prefix: Prefix + name + "/", headBytes: headBytes}
	g.Repeat(name+" write", interval, s.writeWith(writer))
	g.start(name+" watch", checkInterval, func(ctx context.Context, advance func()) error {
		return s.follow(ctx, reader, func() error {
			advance()
			return nil
		})
	})
	g.Repeat(name+" read and new watch", checkInterval, func(ctx context.Context) error {
		if err := s.follow(ctx, reader, func() error { return errEnough }); !errors.Is(err, errEnough) {
			return err
		}
		return nil
	})
}

var errEnough = errors.New("one revision is enough")

// writeWith returns a function that attempts the next step.
func (s *sequence) writeWith(c Client) func(context.Context) error {
	unknown := false // an earlier attempt at this step may have taken effect
	return func(ctx context.Context) error {
		n := s.acknowledged.Load() + 1
		applied, err := c.commit(ctx, n-1, s.step(n))
		switch {
		case err != nil:
			unknown = true
			return err
		case !applied && !unknown:
			return violationf("the head is not at step %d, which was acknowledged", n-1)
		}
		unknown = false
		s.acknowledged.Store(n)
		return nil
	}
}

// follow reads the sequence and watches it from there. It calls checked after each step.
func (s *sequence) follow(ctx context.Context, c Client, checked func() error) error {
	atLeast := s.acknowledged.Load()
	kvs, revision, err := c.list(ctx, s.prefix)
	if err != nil {
		return err
	}
	n, err := s.checkState(kvs, atLeast)
	if err != nil {
		return err
	}
	return c.watch(ctx, s.prefix, revision+1, func(events []*kvpb.KeyValue) error {
		n++
		if err := s.checkEvents(events, n); err != nil {
			return err
		}
		return checked()
	})
}

// Contend has a client take a lock again and again, in one session for as long as that lasts.
func (g *Group) Contend(name string, c Client, lock string) {
	g.start(name+" lock", checkInterval, func(ctx context.Context, advance func()) error {
		m, err := c.newMutex(ctx, Prefix+"locks/"+lock)
		if err != nil {
			return err
		}
		defer m.close()
		for ; wait.Sleep(ctx, checkInterval); advance() {
			if err := increment(ctx, c, m, Prefix+"counters/"+lock); err != nil {
				return err
			}
		}
		return nil
	})
}

// increment adds one to a counter under the lock. Its value equals its version, unless two
// clients have held the lock at once.
func increment(ctx context.Context, c Client, m mutex, key string) error {
	// The wait has no timeout. On a slow cluster, contenders would give up just before their turn,
	// and a retry would hide a lost wake-up.
	if err := m.lock(ctx); err != nil {
		return fmt.Errorf("waiting for the lock: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, 3*requestTimeout) // the read, the write and the release
	defer cancel()
	kvs, _, err := c.list(ctx, key)
	if err != nil {
		return err
	}
	var n int64
	if len(kvs) > 0 {
		n = kvs[0].Version
		if string(kvs[0].Value) != strconv.FormatInt(n, 10) {
			return violationf("%s is %s after %d increments", key, kvs[0].Value, n)
		}
	}
	if err := m.putIfHeld(ctx, change{key, strconv.AppendInt(nil, n+1, 10)}); err != nil {
		return err
	}
	return m.Unlock(ctx)
}
