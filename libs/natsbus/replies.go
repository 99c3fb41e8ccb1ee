package natsbus

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

// reservedTokens are the first tokens of Kvorum's and NATS's own subjects. Clients choose where
// replies go, so a reply there would be a message that they may not publish themselves.
var reservedTokens = []string{
	"kv", "kvwatch", "kvtail", "kvprogress", "kvas", "kvat", "kvunknown",
	"$SRV", "$SYS", "$JS", "$KV", "$O", "$OBJ", "$NRG", "$MQTT",
}

// CheckReply returns a bad_request error if nothing may be sent to a subject that a client chose.
// A request with such a reply subject must be dropped before its subject is looked at: with a
// reply below $JS.ACK, a leaf node also chooses the subject that subscribers see.
func CheckReply(subject string) error {
	if first, _, _ := strings.Cut(subject, "."); slices.Contains(reservedTokens, first) {
		return api.Errorf(api.KindBadRequest, "subjects that start with %q are reserved, and cannot be inboxes", first)
	}
	return nil
}

// WithValidReply wraps a handler so that it gets only requests that pass CheckReply.
func WithValidReply(h nats.MsgHandler) nats.MsgHandler {
	return func(m *nats.Msg) {
		if CheckReply(m.Reply) == nil {
			h(m)
		}
	}
}

// CheckInboxPrefix validates an element of ClientConfig.InboxPrefixes.
func CheckInboxPrefix(prefix string) error {
	if !server.IsValidLiteralSubject(prefix) || strings.ContainsAny(prefix, " \t\r\n") {
		return fmt.Errorf("%q is not an inbox prefix: want a subject without wildcards, such as _INBOX_billing", prefix)
	}
	if first, _, _ := strings.Cut(prefix, "."); CheckReply(prefix) != nil {
		return fmt.Errorf("%q is not an inbox prefix: subjects that start with %q are reserved", prefix, first)
	}
	return nil
}

// isEventToken reports whether a token is the first of the subjects of events.
func isEventToken(token string) bool {
	return slices.ContainsFunc(events, func(s string) bool { return strings.TrimSuffix(s, ".>") == token })
}

// subscribePermission allows a principal its events and its inboxes. NATS cannot express "every
// subject except the events of other keys", so a client that may see only some events is limited
// to a list of inbox prefixes. A leaf node is not: its account imports only its events.
func (l *logins) subscribePermission(client Client, leaf bool) *server.SubjectPermission {
	if leaf || seesAllEvents(client) {
		deny := slices.Clone(client.Deny)
		for _, token := range reservedTokens {
			// A leaf node would not send on denied subjects either: see importRequests.
			if subject := token + ".>"; !isEventToken(token) && (!leaf || !slices.Contains(requestSubjects, subject)) {
				deny = append(deny, subject)
			}
		}
		return &server.SubjectPermission{Deny: deny}
	}
	allow := append([]string{subjectInbox + ">"}, client.Allow...)
	for _, prefix := range slices.Concat(client.InboxPrefixes, l.cfg.InboxPrefixes) {
		if CheckInboxPrefix(prefix) == nil { // the name of a user or role can be any text
			allow = append(allow, prefix+".>")
		}
	}
	return &server.SubjectPermission{Allow: allow, Deny: client.Deny}
}

func seesAllEvents(client Client) bool {
	return !slices.ContainsFunc(events, func(s string) bool { return !covered(s, client.Allow) })
}

// divertReplies keeps replies away from the event subjects of a principal's account. The server
// rewrites a principal's reply subject, so CheckReply never sees it. Mappings apply to replies,
// but not to imported events.
func divertReplies(acc *server.Account) error {
	for _, subject := range events {
		if err := acc.AddMapping(subject, SubjectUnknown+subject); err != nil {
			return err
		}
	}
	return nil
}

// primeReplies makes one imported request before any client can. At its first one, the server
// hands out the reply prefix before it subscribes to it, so a concurrent request can lose its reply.
func (b *ClientBus) primeReplies() error {
	const subject = "$SRV.PRIME" // nothing answers it
	kv, err := b.server.NATS.LookupAccount(accountKV)
	if err != nil {
		return err
	}
	feed, err := b.server.NATS.LookupAccount(accountFeed)
	if err != nil {
		return err
	}
	if err := feed.AddServiceImport(kv, subject, subject); err != nil {
		return err
	}
	nc, err := b.server.Connect(userInternal, b.cfg.Name+" primer")
	if err != nil {
		return err
	}
	defer nc.Close()
	if err := nc.PublishRequest(subject, nc.NewInbox(), nil); err != nil {
		return err
	}
	return nc.Flush()
}
