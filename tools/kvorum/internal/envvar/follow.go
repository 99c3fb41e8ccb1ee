package envvar

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

// The pause after an error doubles from firstPause to longestPause.
const firstPause, longestPause = 500 * time.Millisecond, 8 * time.Second

// Update is the variables of a set of keys, or the reason why the keys cannot be variables.
type Update struct {
	Keys      keyset.Set
	Variables []string
	Err       error
}

// Follow sends the variables to updates after each change below the prefixes, until ctx ends. updates must have a buffer of one,
// so that a slow receiver gets only the newest variables. If the keys cannot be turned into variables, Follow logs that and sends
// the error. After any other error, such as a revoked permission, it starts over with a new connection.
func (e *Environment) Follow(ctx context.Context, connect func(context.Context) (*client.Client, error), updates chan Update) {
	retry, failure := wait.Backoff{First: firstPause, Max: longestPause}, ""
	for {
		c, err := connect(ctx)
		if err == nil {
			err = e.watch(ctx, c, func(keys keyset.Set) {
				if failure != "" {
					e.Logf("resumed watching the keys")
				}
				retry.Reset()
				failure = ""
				e.publish(keys, updates)
			})
		}
		if ctx.Err() != nil {
			return
		} else if err.Error() != failure {
			failure = err.Error()
			e.Logf("cannot watch the keys, retrying while the command keeps running: %v", err)
		}
		if !retry.Sleep(ctx) {
			return
		}
	}
}

// watch calls changed with the current keys and after each change, until there is an error.
func (e *Environment) watch(ctx context.Context, c *client.Client, changed func(keyset.Set)) error {
	view, err := keyset.Follow(ctx, c, e.Prefixes, e.Logf)
	if err != nil {
		return err
	}
	defer view.Close()
	for {
		keys, err := view.Keys(ctx)
		if err != nil {
			return err
		}
		changed(keys)
		if err := view.Wait(ctx); err != nil {
			return err
		}
	}
}

func (e *Environment) publish(keys keyset.Set, updates chan Update) {
	env, err := e.Of(keys)
	if err != nil {
		e.Logf("revision %d: the command is not restarted: %v", keys.Revision(), err)
	}
	select {
	case <-updates:
	default:
	}
	updates <- Update{Keys: keys, Variables: env, Err: err}
}
