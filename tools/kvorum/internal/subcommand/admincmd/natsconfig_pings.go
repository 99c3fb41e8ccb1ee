package admincmd

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"
)

const (
	// advisedLinkTimeout lets a lock with the default TTL outlast a hung node. The lock's holder has about 6 s for a renewal. The
	// hub closes the link after at most 3.5 s, and waits for 1 s before it connects to the next node.
	advisedLinkTimeout = 3 * time.Second
	linkTimeoutMin     = time.Second
	linkTimeoutMax     = time.Hour
	// pingsPerTimeout is the printed ping_max. A hub tolerates a delay of ping_max intervals, and notices a hung node up to one
	// interval later, so many short intervals keep the two close together.
	pingsPerTimeout = 6
)

// hubVersion has the major, minor and patch number of a release of nats-server.
type hubVersion [3]int

var (
	oldestHub = hubVersion{2, 10, 0}
	// noAddressSince is the first release that accepts a node which advertises no address.
	noAddressSince = hubVersion{2, 15, 0}
	// leafPingsSince is the first release that accepts ping_interval and ping_max in the block leafnodes.
	leafPingsSince = hubVersion{2, 15, 3}

	versionPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^v?(\d{1,4})\.(\d{1,4})(?:\.(\d{1,4}))?$`) })
)

// hubBefore reports whether the hub is older than a release. A hub of unknown version counts as the newest.
func (c *hubConfig) hubBefore(release hubVersion) bool {
	match := versionPattern().FindStringSubmatch(c.HubVersion)
	if match == nil {
		return false
	}
	var hub hubVersion
	for i, number := range match[1:] {
		hub[i], _ = strconv.Atoi(number) // a missing patch number is 0
	}
	return slices.Compare(hub[:], release[:]) < 0
}

func (c *hubConfig) checkPings() error {
	switch {
	case c.HubVersion != "" && !versionPattern().MatchString(c.HubVersion):
		return fmt.Errorf("--hub-version %q: want a version of nats-server, such as 2.12.1", c.HubVersion)
	case c.hubBefore(oldestHub):
		return fmt.Errorf("--hub-version %s: the hub needs nats-server 2.10 or newer", c.HubVersion)
	case c.LinkTimeout != 0 && (c.LinkTimeout < linkTimeoutMin || c.LinkTimeout > linkTimeoutMax):
		return fmt.Errorf("--link-timeout %v: want 1s to 1h, or 0 to keep the hub's own pings", c.LinkTimeout)
	}
	return nil
}

// checkPingChoice requires a choice, because nats-server has one setting for all its leaf links, and either default would harm some
// hubs.
func (c *hubConfig) checkPingChoice() error {
	if c.LinkTimeoutGiven || c.hubBefore(leafPingsSince) {
		return nil
	}
	return fmt.Errorf("choose --link-timeout. With %v, locks outlast a hung node, but the hub also disconnects any other leaf node that is "+
		"silent for that long. With 0, the hub keeps its own pings, and a hung node stops its clients for minutes", advisedLinkTimeout)
}

// setsPings reports whether the configuration has settings for pings. In an older hub, they would also apply to all clients.
func (c *hubConfig) setsPings() bool { return c.LinkTimeout != 0 && !c.hubBefore(leafPingsSince) }

// pingNotice returns sentences that say what the choice of pings costs.
func (c *hubConfig) pingNotice() []string {
	if c.setsPings() {
		return []string{
			fmt.Sprintf("The hub will close any leaf link that answers no ping for %v, also those of its other leaf nodes.", c.LinkTimeout),
			"For servers older than 2.15.3, pass --hub-version.",
		}
	}
	notice := []string{"The hub keeps its own pings. With NATS's defaults, a hung node stops its clients for up to 6 minutes, and ends their locks."}
	if c.hubBefore(leafPingsSince) {
		notice = append(notice, "From 2.15.3 on, nats-server can ping leaf links more often than clients.")
	}
	return notice
}

// pings writes the settings for pings, within the block leafnodes.
func (c *hubConfig) pings(w *configWriter) {
	for _, sentence := range c.pingNotice() {
		w.line("  # %s", sentence)
	}
	if c.setsPings() {
		w.line(`  ping_interval: "%dms"`, (c.LinkTimeout / pingsPerTimeout).Milliseconds())
		w.line("  ping_max: %d", pingsPerTimeout)
	}
}
