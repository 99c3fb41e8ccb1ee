package accounts

import (
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/libs/api"
)

// Permissions returns the NATS permissions of a principal's client or leaf node. inboxPrefixes are allowed to all clients.
func Permissions(client Client, leaf bool, inboxPrefixes []string) *server.Permissions {
	return &server.Permissions{
		Publish:   &server.SubjectPermission{Allow: slices.Clone(requestSubjects)},
		Subscribe: subscribePermission(client, leaf, inboxPrefixes),
	}
}

// subscribePermission allows a principal to subscribe to the events that it may see, and to its inboxes. NATS cannot express
// "every subject except the events of other keys", so a client that may see only some events is limited to a list of inbox
// prefixes. A leaf node needs no such list, because its account imports only the events that it may see.
func subscribePermission(client Client, leaf bool, inboxPrefixes []string) *server.SubjectPermission {
	if leaf || seesAllEvents(client) {
		deny := slices.Clone(client.Deny)
		for _, token := range ReservedTokens {
			// A leaf node does not forward messages on subjects that it may not subscribe to, so its request subjects stay
			// allowed: see importRequests.
			if subject := token + ".>"; !isEventToken(token) && (!leaf || !slices.Contains(requestSubjects, subject)) {
				deny = append(deny, subject)
			}
		}
		return &server.SubjectPermission{Deny: deny}
	}
	allow := append([]string{SubjectInbox + ">"}, client.Allow...)
	for _, prefix := range slices.Concat(client.InboxPrefixes, inboxPrefixes) {
		if CheckInboxPrefix(prefix) == nil { // a prefix may be invalid: it can contain the name of a user or role, which can be any text
			allow = append(allow, prefix+".>")
		}
	}
	return &server.SubjectPermission{Allow: allow, Deny: client.Deny}
}

func seesAllEvents(client Client) bool {
	return !slices.ContainsFunc(Events, func(s string) bool { return !Covered(s, client.Allow) })
}

// AnonymousPermissions returns the permissions of anonymous clients. The permissions keep those clients from publishing or
// replying in the name of the cluster or of a principal. They deny as little as possible, because a request that NATS denies
// looks like a timeout to the client.
func AnonymousPermissions() *server.Permissions {
	return &server.Permissions{
		Publish: &server.SubjectPermission{Deny: append([]string{
			api.SubjectWatch + ">", "kvtail.>", api.SubjectProgress, api.SubjectProgress + ".>",
			"$SYS.>", SubjectReply + ">", "$GR.>",
		}, forPrincipals...)},
		Subscribe: &server.SubjectPermission{Deny: append([]string{
			"kv.>", SubjectUnknown + ">", SubjectAt + ">", SubjectAs + ">", SubjectReply + ">",
		}, KeyValueSubjects...)},
	}
}

// Internal returns the account and permissions of an internal user. Only connections from inside this process can log in as one.
func Internal(srv *server.Server, name string) (*server.User, error) {
	account, permissions := KV, (*server.Permissions)(nil)
	switch name {
	case UserInternal:
		account = Feed
	case UserService:
		// Clients choose their reply subjects, so a service's reply must not be able to pose as a principal's request.
		permissions = &server.Permissions{Publish: &server.SubjectPermission{Deny: forPrincipals}}
	case UserDelegate:
	default:
		var ok bool
		if account, ok = strings.CutPrefix(name, UserHandover); !ok {
			return nil, api.Errorf(api.KindInternal, "%q is not an internal user", name)
		}
		// It publishes replies, which must never become requests.
		permissions = &server.Permissions{Publish: &server.SubjectPermission{}}
		for _, token := range ReservedTokens {
			permissions.Publish.Deny = append(permissions.Publish.Deny, token+".>")
		}
		// In KV, subjects below _R_ carry the replies to all principals. In any other account, they carry those to a leaf link's hub.
		if account == KV {
			permissions.Publish.Deny = append(permissions.Publish.Deny, SubjectReply+">")
		}
	}
	acc, err := srv.LookupAccount(account)
	if err != nil {
		return nil, api.Errorf(api.KindInternal, "account %s: %v", account, err)
	}
	return &server.User{Account: acc, Permissions: permissions}, nil
}

// MaySubscribe returns a function that reports whether the Permissions of a client allow a subscription.
func MaySubscribe(client Client, inboxPrefixes []string) func(subject string) bool {
	p := subscribePermission(client, false, inboxPrefixes)
	return func(subject string) bool {
		return (p.Allow == nil || Covered(subject, p.Allow)) && !Covered(subject, p.Deny)
	}
}
