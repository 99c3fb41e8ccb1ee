package node

import (
	"cmp"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
)

const (
	defaultTokenTTL = 24 * time.Hour
	// minTokenTTL allows for expiry times being rounded down to whole seconds.
	minTokenTTL = 2 * time.Second
)

func (c *Config) tokenTTL() time.Duration { return cmp.Or(c.TokenTTL, defaultTokenTTL) }

// holder is the user for whom a token was made.
func (l *logins) holder(judge *auth.View, token string) (*command.AuthUser, error) {
	if web := l.node.cfg.WebTokens; web != nil && strings.HasPrefix(token, "ey") { // as JSON begins in base64
		return web.holder(judge, token)
	}
	return judge.Holder(token, time.Now().Unix())
}

// token makes a token for a user.
func (l *logins) token(judge *auth.View, u *command.AuthUser) (string, error) {
	expiry := time.Now().Add(l.node.cfg.tokenTTL())
	if web := l.node.cfg.WebTokens; web != nil && web.sign != nil {
		return web.make(judge, u, expiry)
	}
	return judge.Token(u, expiry.Unix()), nil
}
