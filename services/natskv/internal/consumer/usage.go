package consumer

import (
	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

const (
	// MaxPerConnection bounds the consumers of a connection, and MaxPerNode those of a single sender on a node.
	MaxPerConnection = 4096
	MaxPerNode       = 65_536
	// configBytesPerConnection and configBytesPerNode bound the JSON of their settings.
	configBytesPerConnection = 64 << 20
	configBytesPerNode       = 256 << 20
)

// usage is a number of consumers, and the size of their settings. It describes either a group's current usage or its limit.
type usage struct{ consumers, configBytes int }

// scope is a kind of group of consumers that has a limit.
type scope struct {
	name  string
	limit usage
}

// These are the groups of consumers that have limits. Durable consumers have their own limits, because they outlive their
// connections by a day. Abandoned durable consumers must not crowd out watches, and one user's durable consumers must not crowd
// out those of other users.
var (
	ofConnection  = &scope{"consumers of a connection", usage{MaxPerConnection, configBytesPerConnection}}
	durableOfUser = &scope{"durable consumers of a user", usage{MaxPerNode / 4, configBytesPerNode / 4}}
	durableOfNode = &scope{"durable consumers of a node", usage{MaxPerNode / 2, configBytesPerNode / 2}}
)

// group is a set of consumers with a common limit, such as those of one connection.
type group struct {
	*scope
	owner string // "" for the node
}

// groups returns the groups whose limits a consumer counts against.
func (c *consumer) groups() (all []group) {
	if c.connection != "" {
		all = append(all, group{ofConnection, c.connection})
	}
	if c.config.Durable != "" {
		all = append(all, group{durableOfUser, c.id.Account}, group{scope: durableOfNode})
	}
	return all
}

// usages counts a node's consumers by group, and in two pools by sender. byGroup has no empty group. The
// set's mutex guards it.
type usages struct {
	byGroup                map[group]usage
	consumers, configBytes *fair.Pool
}

func newUsages() usages {
	return usages{map[group]usage{}, fair.NewPool(MaxPerNode), fair.NewPool(configBytesPerNode)}
}

// admit charges a new consumer, unless that exceeds a limit.
func (u usages) admit(c *consumer) error {
	for _, g := range c.groups() {
		used := u.byGroup[g]
		switch {
		case used.consumers < g.limit.consumers && used.configBytes+c.configBytes <= g.limit.configBytes:
		case g.scope == durableOfNode:
			return jsapi.Unavailable.Errorf("the %s are limited to %d, with %d bytes of settings: try another node, or try again later", g.name, g.limit.consumers, g.limit.configBytes)
		default:
			return jsapi.TooManyConsumers.Errorf("maximum consumers limit reached: the %s are limited to %d, with %d bytes of settings", g.name, g.limit.consumers, g.limit.configBytes)
		}
	}
	if !u.charge(c, 1) {
		u.charge(c, -1)
		return jsapi.Unavailable.Errorf("this client has its share of the consumers of a node, at most %d with %d bytes of settings: try another node, or try again later", MaxPerNode, configBytesPerNode)
	}
	return nil
}

// charge adds a consumer, or with a sign of -1 subtracts it. It reports whether its sender is within its share.
func (u usages) charge(c *consumer, sign int) bool {
	for _, g := range c.groups() {
		used := u.byGroup[g]
		u.byGroup[g] = usage{used.consumers + sign, used.configBytes + sign*c.configBytes}
		if used.consumers+sign == 0 {
			delete(u.byGroup, g)
		}
	}
	consumersFit := u.consumers.Add(c.sender, int64(sign))
	bytesFit := u.configBytes.Add(c.sender, int64(sign*c.configBytes))
	return consumersFit && bytesFit
}
