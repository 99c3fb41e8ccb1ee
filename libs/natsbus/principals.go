package natsbus

import (
	"maps"
	"slices"
	"strings"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/natsbus/internal/localroute"
)

// Each principal has an account of its own, with its name. What its clients ask on kv.x
// arrives in the clients' account on kvas.PRINCIPAL.kv.x, and they see nothing of that
// account but answers to them and events.

// subjectDiscovery is where services are asked what they are; see Announce.
const subjectDiscovery = "$SRV.>"

// events are what the fan-out publishes.
var events = []string{api.SubjectWatch + ">", "kvtail.>", api.SubjectProgress}

// requestSubjects are those on which a principal may publish.
var requestSubjects = append([]string{"kv.>", subjectDiscovery}, keyValueSubjects...)

// forPrincipals are the subjects on which principals' requests travel.
var forPrincipals = []string{subjectAs + ">", subjectAt + "*." + subjectAs + ">", subjectAt + "*." + tokenStamp + "*." + subjectAs + ">", SubjectUnknown + subjectAs + ">"}

// export lets the accounts of principals import what they need from the clients' account.
func export(kv *server.Account) error {
	err := kv.AddServiceExport(anyone+"kv.>", nil)
	if err == nil { // several answer
		err = kv.AddServiceExportWithResponse(subjectDiscovery, server.Streamed, nil)
	}
	for _, subject := range events {
		if err == nil {
			err = kv.AddStreamExport(subject, nil)
		}
	}
	return err
}

// account is that of a principal's clients or leaf nodes. l.mu is locked.
func (l *logins) account(client Client, leaf bool) (*server.Account, error) {
	principal := client.Principal
	name, imports := accountOf(client, leaf)
	if acc := l.accounts[name]; acc != nil {
		return acc, nil
	}
	if strings.ContainsAny(principal, " .*>\t\r\n"+leafAccountSeparator) {
		return nil, api.Errorf(api.KindInternal, "invalid principal %q: not a subject token", principal)
	}
	kv, err := l.srv.LookupAccount(accountKV)
	if err != nil {
		return nil, api.Errorf(api.KindInternal, "the clients' account: %v", err)
	}
	if name == accountKV || name == accountFeed || strings.HasPrefix(name, "$") {
		return nil, api.Errorf(api.KindInternal, "invalid principal %q: the server has an account with that name", principal)
	}
	acc, _ := l.srv.LookupOrRegisterAccount(name) // it exists if it has been released
	err = divertReplies(acc)
	if err == nil {
		err = importRequests(acc, kv, principal, leaf)
	}
	for _, subject := range imports {
		if err == nil {
			err = acc.AddStreamImport(kv, subject, "")
		}
	}
	if err != nil {
		return nil, api.Errorf(api.KindInternal, "create the account of principal %q: %v", principal, err)
	}
	l.accounts[name] = acc
	l.extendRoute(name)
	return acc, nil
}

// ReleaseAccounts frees the accounts of the principals that no longer exist and have no connections:
// their imports, mappings, and subscriptions on all routes. nats-server cannot remove an account, so
// an empty one stays until the process ends. exists must not call the bus.
func (b *ClientBus) ReleaseAccounts(exists func(principal string) bool) {
	l := b.logins
	l.mu.Lock()
	names := slices.Collect(maps.Keys(l.accounts))
	l.mu.Unlock()
	for _, name := range names {
		principal, _ := AccountPrincipal(name)
		if principal != principalLeaf && !exists(principal) {
			l.release(name)
		}
	}
}

func (l *logins) release(name string) {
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

// importRequests passes a principal's requests to the clients' account. A leaf node cannot be denied
// subscriptions to the subjects that it sends on, so its requests are first mapped to a denied one:
// otherwise the principal's other leaf nodes could subscribe to them.
func importRequests(acc, kv *server.Account, principal string, leaf bool) error {
	for _, s := range []struct{ from, to string }{{"kv.>", As(principal) + "kv.>"}, {subjectDiscovery, subjectDiscovery}} {
		if leaf {
			if err := acc.AddMapping(s.from, As(principal)+s.from); err != nil {
				return err
			}
			s.from = As(principal) + s.from
		}
		if err := acc.AddServiceImport(kv, s.from, s.to); err != nil {
			return err
		}
	}
	return nil
}

// user is what the server needs to know of a client. l.mu is locked.
func (l *logins) user(client Client, leaf bool) (*server.User, error) {
	if client.Principal == "" {
		kv, err := l.srv.LookupAccount(accountKV)
		if err != nil {
			return nil, api.Errorf(api.KindInternal, "the clients' account: %v", err)
		}
		return &server.User{Account: kv, Permissions: anonymousPermissions()}, nil
	}
	acc, err := l.account(client, leaf)
	if err != nil {
		return nil, err
	}
	return &server.User{Account: acc, Permissions: &server.Permissions{
		Publish:   &server.SubjectPermission{Allow: slices.Clone(requestSubjects)},
		Subscribe: l.subscribePermission(client, leaf),
	}}, nil
}

// anonymousPermissions keep a client from speaking or answering in the name of
// the cluster or of a principal. They are coarse on purpose: what NATS denies looks like a
// timeout to the client.
func anonymousPermissions() *server.Permissions {
	return &server.Permissions{
		Publish: &server.SubjectPermission{Deny: append([]string{
			api.SubjectWatch + ">", "kvtail.>", api.SubjectProgress, api.SubjectProgress + ".>",
			"$SYS.>", subjectReply + ">", "$GR.>",
		}, forPrincipals...)},
		Subscribe: &server.SubjectPermission{Deny: append([]string{
			"kv.>", SubjectUnknown + ">", subjectAt + ">", subjectAs + ">", subjectReply + ">",
		}, keyValueSubjects...)},
	}
}

// internal is a user that only connections from inside this process can be.
func (l *logins) internal(name string) (*server.User, error) {
	account, permissions := accountKV, (*server.Permissions)(nil)
	switch name {
	case userInternal:
		account = accountFeed
	case userService:
		// The client chooses the reply subject, which must not be that of a principal's requests.
		permissions = &server.Permissions{Publish: &server.SubjectPermission{Deny: forPrincipals}}
	case userDelegate:
	default:
		return nil, api.Errorf(api.KindInternal, "%q is not an internal user", name)
	}
	acc, err := l.srv.LookupAccount(account)
	if err != nil {
		return nil, api.Errorf(api.KindInternal, "account %s: %v", account, err)
	}
	return &server.User{Account: acc, Permissions: permissions}, nil
}
