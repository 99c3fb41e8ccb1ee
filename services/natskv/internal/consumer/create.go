package consumer

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/protocol/natskv/keymap"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// importedReply is the prefix of the reply subject of a request that has passed through a service import between NATS accounts.
const importedReply = "_R_."

var errTooManyRequests = jsapi.Unavailable.Errorf("this client has too many consumer requests in progress on this node: try again later")

// connectionOf identifies a consumer's connection by the prefix of its inboxes, because a route does not
// say which connection a message came from. It returns "" if the connection is unknown.
//
// An external NATS server that imports the API into another account gives all reply subjects the same prefix. For the clients of
// such a server, only the deliver subject of a push consumer is an inbox of the client itself.
func connectionOf(account, reply, deliver string) string {
	if strings.HasPrefix(reply, importedReply) {
		reply = deliver
	}
	if reply == "" {
		return ""
	}
	return account + " " + fair.Inbox(reply)
}

// Create starts a consumer for a request with a reply subject. It either returns an error, or calls created
// exactly once: when the store has answered, and before any entry is sent.
func (s *Set) Create(id ID, sender fair.Sender, reply string, body []byte, created func(*jsapi.ConsumerInfo, error)) error {
	config, filters, err := jsapi.ParseConsumer(id.Bucket, id.Name, body)
	if err != nil {
		return err
	}
	if config.Push() && !natsbus.ValidInbox(id.Account, config.DeliverSubject) {
		return jsapi.ConsumerInvalid.Errorf("the deliver subject must be an inbox, not %q", config.DeliverSubject)
	}
	if config.Name == "" {
		config.Name = nuid.Next()
	}
	id.Name = config.Name
	c := &consumer{
		set:         s,
		id:          id,
		config:      config,
		filters:     filters,
		enclosing:   keymap.Enclosing(filters),
		sender:      sender,
		reply:       reply,
		connection:  connectionOf(id.Account, reply, config.DeliverSubject),
		identity:    digestOf(id.Account, fair.Inbox(reply), fmt.Sprint(filters, config.HeadersOnly)),
		incarnation: nuid.Next(),
		configBytes: len(body),
		inbox:       announcedInbox{Account: id.Account, Subject: config.DeliverSubject},
		created:     time.Now(),
		woken:       wait.NewSignal(),
		starting:    make(chan struct{}),
	}
	c.unacked = unacked{config: &c.config, sender: sender, nodeBytes: s.unackedBytes}
	c.principal, _ = natsbus.AccountPrincipal(id.Account)
	if !s.reachable(c) {
		return s.addIfReachable(c, created)
	}
	return s.addIfPermitted(c, created)
}

// addIfPermitted adds a consumer whose user may read its keys. It reports errors as Create does.
func (s *Set) addIfPermitted(c *consumer, created func(*jsapi.ConsumerInfo, error)) error {
	if c.permitted() == nil {
		return s.add(c, created)
	}
	// This node may not have applied a recent grant yet, so a linearizable read decides. The consumer
	// counts against no limit until that read has succeeded.
	ask := &kvpb.BucketEntriesRequest{Bucket: c.id.Bucket, Filters: c.patterns(), Limit: 1, KeysOnly: true}
	s.Store.Go(c.entriesRequest(), ask, func(_ *nats.Msg, err error) {
		if err == nil {
			err = s.add(c, created)
		}
		if err != nil {
			created(nil, err)
		}
	})
	return nil
}

// add registers and starts a consumer.
func (s *Set) add(c *consumer, created func(*jsapi.ConsumerInfo, error)) error {
	id, config := c.id, &c.config
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.earlierFailure(c); err != nil {
		return err
	}
	switch {
	case s.ctx.Err() != nil:
		return jsapi.Unavailable.Errorf("this node is stopping: try another node")
	case s.byID[id] != nil:
		return s.byID[id].createAgain(config, c.sender, created)
	case s.byInbox[c.inbox] != nil:
		return jsapi.ConsumerInvalid.Errorf("another consumer delivers to %q", config.DeliverSubject)
	}
	if err := s.usage.admit(c); err != nil {
		return err
	}
	c.ctx, c.cancel = context.WithCancelCause(s.ctx)
	if err := s.countAsWatch(c); err != nil {
		c.cancel(err)
		s.usage.charge(c, -1)
		return err
	}
	s.byID[id] = c
	if config.Push() {
		s.byInbox[c.inbox] = c
		c.bound = s.subscribed(c.inbox)
	}
	if config.Ordered() {
		s.directory.Add(c.asWatch())
	}
	s.byBucket[id.Bucket]++
	s.Stats.Consumers.Add(1)
	s.running.Go(func() { c.run(created) })
	return nil
}

// createAgain answers a request to create a consumer that exists, or that another request is creating.
// s.mu is locked.
func (c *consumer) createAgain(config *jsapi.ConsumerConfig, sender fair.Sender, created func(*jsapi.ConsumerInfo, error)) error {
	if !reflect.DeepEqual(config, &c.config) {
		return jsapi.ConsumerExists.Errorf("consumer already exists")
	}
	accepted := c.set.inBackground(sender, func() {
		<-c.starting
		if c.startErr != nil {
			created(nil, c.startErr)
			return
		}
		c.currentInfo(func(info *jsapi.ConsumerInfo) {
			c.activeAt = time.Now()
			created(info, nil)
		})
	})
	if !accepted {
		return errTooManyRequests
	}
	return nil
}
