package auth

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func checkLimits(c *kvpb.UserLimits) error {
	l := c.GetLimits()
	switch {
	case min(l.GetConnections(), l.GetWatches(), l.GetLeases(), l.GetRate(), l.GetWriteRate()) < 0:
		return api.Errorf(api.KindBadRequest, "a limit is negative: use 0 for no limit")
	case c.GetUser() == Root && proto.Size(l) > 0:
		return api.Errorf(api.KindBadRequest, "the user %q cannot be limited, so that it can always remove the limits of others", Root)
	}
	return nil
}

func (s *draft) setLimits(c *kvpb.UserLimits) error {
	u := s.Users[c.User]
	if u == nil {
		return errNoUser(c.User)
	}
	u = proto.CloneOf(u)
	u.Limits = c.Limits
	if proto.Size(c.Limits) == 0 {
		u.Limits = nil
	}
	s.putUser(u)
	return nil
}
