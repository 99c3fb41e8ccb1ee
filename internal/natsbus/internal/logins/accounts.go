package logins

import (
	"maps"
	"slices"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/natsbus/internal/localroute"
	"github.com/kvorum/kvorum/libs/api"
)

// account returns the account for a principal's clients or leaf nodes, and creates it if necessary. The caller holds l.mu.
func (l *Logins) account(client accounts.Client, leaf bool) (*server.Account, error) {
	name, _ := accounts.Of(client, leaf)
	if acc := l.accounts[name]; acc != nil {
		return acc, nil
	}
	acc, err := accounts.Create(l.srv, client, leaf)
	if err != nil {
		return nil, err
	}
	l.accounts[name] = acc
	l.extendRoute(name)
	return acc, nil
}

// ReleaseAccounts frees the accounts of the principals that no longer exist and have no connections.
func (l *Logins) ReleaseAccounts(exists func(principal string) bool) {
	for _, name := range l.Accounts() {
		principal, _ := accounts.Principal(name)
		if principal != accounts.PrincipalLeaf && !exists(principal) {
			l.release(name)
		}
	}
}

func (l *Logins) release(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	acc := l.accounts[name]
	if acc == nil || acc.NumLocalConnections()+acc.NumLeafNodes() > 0 {
		return
	}
	delete(l.accounts, name)
	route := l.route.Load()
	if route != nil {
		localroute.Unsubscribe(route, name)
	}
	l.srv.UpdateAccountClaims(acc, jwt.NewAccountClaims(name))
}

// user returns the NATS account and permissions of a client. The caller holds l.mu.
func (l *Logins) user(client accounts.Client, leaf bool) (*server.User, error) {
	if client.Principal == "" {
		kv, err := l.srv.LookupAccount(accounts.KV)
		if err != nil {
			return nil, api.Errorf(api.KindInternal, "the clients' account: %v", err)
		}
		return &server.User{Account: kv, Permissions: accounts.AnonymousPermissions()}, nil
	}
	acc, err := l.account(client, leaf)
	if err != nil {
		return nil, err
	}
	return &server.User{Account: acc, Permissions: accounts.Permissions(client, leaf, l.cfg.InboxPrefixes)}, nil
}

// Accounts returns the names of the accounts of principals.
func (l *Logins) Accounts() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.accounts))
}
