package flowcontrol

import (
	"bytes"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/natsbus/internal/natsx"
)

// countInboxes estimates c.inboxes from the subscriptions that one hold of the connection's lock
// yields, unless their number is unchanged. An inbox is any subscription that is not for events.
func (c *connection) countInboxes(subscriptions int) {
	if subscriptions == c.subscriptions {
		return
	}
	sampled, weight := 0, 0
	for subject := range natsx.Subjects(c.client) {
		if !bytes.HasPrefix(subject, []byte(api.SubjectWatch)) && !bytes.HasPrefix(subject, []byte("kvtail.")) {
			// The server keeps a node for each token. An ordinary inbox has up to three.
			weight += max(1, bytes.Count(subject, []byte{'.'})-1) + len(subject)/inboxBytes
		}
		sampled++
		if sampled == natsx.SubjectsPerLock {
			break
		}
	}
	c.subscriptions, c.inboxes = subscriptions, max(weight*subscriptions/max(1, sampled)-freeInboxes, 0)
}

// restrict refuses further subscriptions of the owners that have more than their share of inboxes, on
// those connections that have more than an equal part of it. It reports whether there are any.
func (c *controller) restrict(subscribers []*connection) (restricting bool) {
	for owner, all := range c.owners.group(subscribers) {
		sum := 0
		for _, conn := range all {
			sum += conn.inboxes
		}
		for _, conn := range all {
			over := sum > c.inboxShare && conn.inboxes > c.inboxShare/len(all)
			if over && !conn.restricted {
				c.srv.Warnf("refusing subscriptions of %s, which has more than %d inboxes: it probably does not unsubscribe", owner, c.inboxShare)
				natsx.SetMaxSubscriptions(conn.client, conn.subscriptions)
			} else if !over && conn.restricted {
				natsx.SetMaxSubscriptions(conn.client, c.subscriptionsMax)
			}
			conn.restricted, restricting = over, restricting || over
		}
	}
	return restricting
}
