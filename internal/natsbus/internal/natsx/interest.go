package natsx

import (
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// Interest tells who subscribes to a subject in a NATS account. It is needed because the server's API does not distinguish its
// own clients from those of other servers. A subscription is visible here before the server answers the client's next PING, even
// if the subscription was made in an account that imports from this one.
type Interest struct {
	list  *server.Sublist
	mu    *sync.RWMutex
	local *map[string]int64 // the subscriptions that the server announces on its routes, keyed by "KIND SUBJECT ..."
}

// InterestIn returns the Interest for the subscriptions of an account.
func InterestIn(acc *server.Account) Interest {
	a := reflect.ValueOf(acc).Elem()
	return Interest{*field[*server.Sublist](a, "sl"), field[sync.RWMutex](a, "mu"), field[map[string]int64](a, "rm")}
}

// AnyLocal reports whether a client or leaf node of this server has a subscription whose subject satisfies match.
func (i Interest) AnyLocal(match func(subject string) bool) bool {
	i.mu.RLock()
	defer i.mu.RUnlock()
	for key := range *i.local {
		_, rest, _ := strings.Cut(key, " ")
		if subject, _, _ := strings.Cut(rest, " "); match(subject) {
			return true
		}
	}
	return false
}

// Local reports whether a message on a subject would reach a client or leaf node of this server.
func (i Interest) Local(subject string) bool {
	return i.any(subject, func(client reflect.Value) bool { return client.Field(indexes().route).IsNil() })
}

// Remote reports whether another server has told this one of a subscriber of a subject.
func (i Interest) Remote(serverName, subject string) bool {
	return i.any(subject, func(client reflect.Value) bool {
		route := client.Field(indexes().route)
		return !route.IsNil() && route.Elem().Field(indexes().remoteName).String() == serverName
	})
}

// EachLocal calls visit with the client or leaf node of each subscription at this server that matches a subject.
func (i Interest) EachLocal(subject string, visit func(server.ClientAuthentication)) {
	i.any(subject, func(client reflect.Value) bool {
		if client.Field(indexes().route).IsNil() {
			visit(reflect.NewAt(clientType(), client.Addr().UnsafePointer()).Interface().(server.ClientAuthentication))
		}
		return false
	})
}

// Of reports whether a connection subscribes to a subject.
func (i Interest) Of(c server.ClientAuthentication, subject string) bool {
	return i.any(subject, func(client reflect.Value) bool { return client.UnsafeAddr() == reflect.ValueOf(c).Pointer() })
}

// Literal reports whether anybody, at any server, subscribes to exactly this subject outside a queue group.
func (i Interest) Literal(subject string) bool { return i.literal(subject, false) }

// RemoteLiteral is like Literal, but counts only the subscribers at other servers. The subject may have wildcards.
func (i Interest) RemoteLiteral(subject string) bool { return i.literal(subject, true) }

func (i Interest) literal(subject string, remote bool) bool {
	x := indexes()
	subs := reflect.ValueOf(i.list.Match(subject)).Elem().Field(x.psubs)
	for n := range subs.Len() {
		sub := subs.Index(n).Elem()
		if string(sub.Field(x.subject).Bytes()) == subject && (!remote || !sub.Field(x.client).Elem().Field(x.route).IsNil()) {
			return true
		}
	}
	return false
}

// Copies returns the number of subscriptions that match a subject, including those of other servers.
func (i Interest) Copies(subject string) int {
	plain, queued := i.list.NumInterest(subject)
	return plain + queued
}

// any reports whether the connection of any subscriber of a subject satisfies the given predicate. The predicate is called
// without a lock, so it may read only fields that are constant after the handshake.
func (i Interest) any(subject string, is func(client reflect.Value) bool) bool {
	if !i.list.HasInterest(subject) {
		return false
	}
	among := func(subs reflect.Value) bool {
		for n := range subs.Len() {
			if is(subs.Index(n).Elem().Field(indexes().client).Elem()) {
				return true
			}
		}
		return false
	}
	result := reflect.ValueOf(i.list.Match(subject)).Elem()
	for n, groups := 0, result.Field(indexes().qsubs); n < groups.Len(); n++ {
		if among(groups.Index(n)) {
			return true
		}
	}
	return among(result.Field(indexes().psubs))
}

// QueueGroups calls visit for each queue group of a subject that has a member at this server. visit also gets the names of the
// other servers at which the group has members. It must not change its arguments.
func (i Interest) QueueGroups(subject string, visit func(group []byte, others []string)) {
	x := indexes()
	groups := reflect.ValueOf(i.list.Match(subject)).Elem().Field(x.qsubs)
	for g := range groups.Len() {
		var local []byte
		var others []string
		for n, subs := 0, groups.Index(g); n < subs.Len(); n++ {
			sub := subs.Index(n).Elem()
			if route := sub.Field(x.client).Elem().Field(x.route); route.IsNil() {
				local = sub.Field(x.queue).Bytes()
			} else if name := route.Elem().Field(x.remoteName).String(); !slices.Contains(others, name) {
				others = append(others, name)
			}
		}
		if local != nil {
			visit(local, others)
		}
	}
}

// QueueMembers returns the queue groups in which each client or leaf node of this server subscribes to a subject.
func (i Interest) QueueMembers(subject string) map[server.ClientAuthentication][]string {
	x, members := indexes(), map[server.ClientAuthentication][]string{}
	for _, subs := range reflect.ValueOf(i.list.Match(subject)).Elem().Field(x.qsubs).Seq2() {
		for _, sub := range subs.Seq2() {
			if client := sub.Elem().Field(x.client); client.Elem().Field(x.route).IsNil() {
				c := reflect.NewAt(clientType(), client.UnsafePointer()).Interface().(server.ClientAuthentication)
				members[c] = append(members[c], string(sub.Elem().Field(x.queue).Bytes()))
			}
		}
	}
	return members
}

type fieldIndexes struct{ psubs, qsubs, client, subject, queue, route, remoteName int }

// indexes locates the fields that are read for every event. A lookup by name would take most of the time.
var indexes = sync.OnceValue(func() (x fieldIndexes) {
	find := func(t reflect.Type, name string) int {
		f, _ := t.FieldByName(name)
		return f.Index[0]
	}
	result := reflect.TypeFor[server.SublistResult]()
	x.psubs, x.qsubs, x.route = find(result, "psubs"), find(result, "qsubs"), find(clientType(), "route")
	sub := result.Field(x.psubs).Type.Elem().Elem()
	x.client, x.subject, x.queue = find(sub, "client"), find(sub, "subject"), find(sub, "queue")
	x.remoteName = find(clientType().Field(x.route).Type.Elem(), "remoteName")
	return x
})

// LeafAccount returns the name of the account at the other end of a leaf link.
func LeafAccount(c server.ClientAuthentication) (name string) {
	locked(c, func(client reflect.Value) { name = *field[string](client.FieldByName("leaf").Elem(), "remoteAccName") })
	return name
}

// LeafNames returns the name of a leaf node, and that of its link's account on this server.
func LeafNames(c server.ClientAuthentication) (name, account string) {
	locked(c, func(client reflect.Value) {
		name = *field[string](client.FieldByName("leaf").Elem(), "remoteServer")
		account = (*field[*server.Account](client, "acc")).Name
	})
	return name, account
}

// Ping makes the server send a PING to a leaf node, whose PONG makes Answered true. It reports false, and does nothing, while
// an earlier PING is unanswered.
func Ping(c server.ClientAuthentication) (sent bool) {
	locked(c, func(client reflect.Value) {
		ping := client.FieldByName("ping")
		timer := *field[*time.Timer](ping, "tmr")
		if sent = *field[int](ping, "out") == 0 && timer != nil && timer.Stop(); sent {
			*field[time.Duration](client, "rtt") = 0
			timer.Reset(0)
		}
	})
	return sent
}
