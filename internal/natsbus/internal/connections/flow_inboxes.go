package connections

import (
	"bytes"

	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/libs/api"
)

// countInboxes estimates c.inboxes from a sample of up to natsx.SubjectsPerLock subscriptions. It does nothing if the number of
// subscriptions is unchanged. Any subscription that is not for events counts as an inbox.
func (c *ownedConnection) countInboxes(subscriptions int) {
	if subscriptions == c.subscriptions {
		return
	}
	sampled, weight := 0, 0
	for subject := range natsx.Subjects(c.client) {
		if !bytes.HasPrefix(subject, []byte(api.SubjectWatch)) && !bytes.HasPrefix(subject, []byte("kvtail.")) {
			// The server's subject tree has a node for each token, so a long subject counts as several inboxes. An ordinary inbox
			// has up to three tokens.
			weight += max(1, bytes.Count(subject, []byte{'.'})-1) + len(subject)/inboxBytes
		}
		sampled++
		if sampled == natsx.SubjectsPerLock {
			break
		}
	}
	c.subscriptions, c.inboxes = subscriptions, max(weight*subscriptions/max(1, sampled)-freeInboxes, 0)
}

// restrict refuses further subscriptions if an Owner (a user or a program) has more than c.inboxShare inboxes. Among that owner's
// connections, it restricts only those that have more than an equal part of c.inboxShare. It reports whether any connection is
// restricted.
func (c *flowController) restrict(subscribers []*ownedConnection) (restricting bool) {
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
