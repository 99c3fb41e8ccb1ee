package consumer

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// defaultInbox begins the inboxes of NATS's client libraries. The settings of a hub always import it.
	defaultInbox = "_INBOX."
	// interestWait is how long a request waits for its client's subscriptions, which may cross a new leaf link after it. It is well
	// below the 5 s for which clients wait for the reply.
	interestWait = 2 * time.Second
)

// replyInboxes has the subscriptions PREFIX.ID.* on which clients with a custom inbox prefix get their replies.
type replyInboxes struct {
	mu sync.Mutex
	// ids has the IDs for each account and prefix. It stores no empty set.
	ids map[announcedInbox]map[string]bool
}

// change records that the subscription to inbox + ".*" has begun or ended.
func (r *replyInboxes) change(account, inbox string, present bool) {
	prefix, id, ok := strings.CutLast(inbox, ".")
	if !ok || strings.HasPrefix(inbox, defaultInbox) {
		return
	}
	key := announcedInbox{Account: account, Subject: prefix}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !present {
		delete(r.ids[key], id)
		if len(r.ids[key]) == 0 {
			delete(r.ids, key)
		}
		return
	}
	if r.ids[key] == nil {
		r.ids[key] = map[string]bool{}
	}
	r.ids[key][id] = true
}

// covers reports whether some client gets its replies under a prefix of the inbox.
func (r *replyInboxes) covers(inbox announcedInbox) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for more := true; more; inbox.Subject, _, more = strings.CutLast(inbox.Subject, ".") {
		if r.ids[inbox] != nil {
			return true
		}
	}
	return false
}

// reachable reports false for a watch whose client is in an account of a hub that does not import the client's inbox prefix. Such a
// client gets replies, because the hub maps their subjects, but it would wait for the entries for ever.
//
// Many clients subscribe to the entries only after they have created the consumer. But they subscribe to their replies before
// their first request, with the same prefix, and that subscription reaches this server only if the prefix is imported.
func (s *Set) reachable(c *consumer) bool {
	if !c.config.Ordered() || !strings.HasPrefix(c.reply, importedReply) || strings.HasPrefix(c.inbox.Subject, defaultInbox) {
		return true
	}
	return s.subscribed(c.inbox) || s.replyInboxes.covers(c.inbox)
}

// addIfReachable adds a consumer that becomes reachable within interestWait. It reports errors as Create does.
func (s *Set) addIfReachable(c *consumer, created func(*jsapi.ConsumerInfo, error)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	accepted := s.inBackground(c.sender, func() {
		ctx, cancel := context.WithTimeout(s.ctx, interestWait)
		defer cancel()
		if !wait.Poll(ctx, retryPause, func() bool { return s.reachable(c) }) && s.ctx.Err() == nil {
			created(nil, jsapi.ConsumerInvalid.Errorf("the hub does not import the inbox %q: add its prefix to --inbox-prefixes of kvorum nats-config", c.inbox.Subject))
		} else if err := s.addIfPermitted(c, created); err != nil {
			created(nil, err)
		}
	})
	if !accepted {
		return errTooManyRequests
	}
	return nil
}
