package consumer

import (
	"github.com/kvorum/kvorum/internal/fair"
	"github.com/kvorum/kvorum/internal/natskv/jsapi"
)

// Limits is implemented by a Node that limits the watches of users.
type Limits interface {
	// AdmitWatch counts a watch until release is called, or refuses it. end is called if a lower
	// limit leaves no room for it.
	AdmitWatch(principal, connection string, end func(error)) (release func(), err error)
}

// watchCount is a consumer's place among the watches of its user.
type watchCount struct {
	uncount func()
}

func (c *consumer) countAsWatch() (err error) {
	limits, ok := c.set.Node.(Limits)
	if !ok {
		c.uncount = func() {}
		return nil
	}
	c.uncount, err = limits.AdmitWatch(c.principal, fair.Inbox(c.reply), func(why error) { c.cancel(tooMany(why)) })
	if err != nil {
		return tooMany(err)
	}
	return nil
}

func tooMany(why error) error {
	return jsapi.TooManyConsumers.Errorf("maximum consumers limit reached: %v", why)
}
