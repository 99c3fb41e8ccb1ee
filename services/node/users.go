package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"slices"

	"github.com/nats-io/nats.go"
	"golang.org/x/crypto/bcrypt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/roster"
	"github.com/kvorum/kvorum/services/node/wire"
)

// serve answers a request for a token.
func (l *logins) serve(r *request, ask *kvpb.LoginRequest) {
	if ask.Name == "" {
		go l.serveSession(r)
		return
	}
	go func() {
		judge := l.node.published().Judge
		u, err := l.whose(judge, r, ask)
		var token string
		if err == nil {
			token, err = l.token(judge, u)
		}
		if err != nil {
			r.fail(err)
			return
		}
		a, err := r.parsed.Answer(&kvpb.LoginResponse{Token: token, LeftMillis: l.node.cfg.tokenTTL().Milliseconds()}, l.node.published().Revision)
		if err != nil {
			r.fail(err)
			return
		}
		r.reply(a)
	}()
}

// whose is the user that a request for a token has proved to be.
func (l *logins) whose(judge *auth.View, r *request, ask *kvpb.LoginRequest) (*command.AuthUser, error) {
	switch {
	case judge == nil:
		return nil, api.Errorf(api.KindAuthNotEnabled, "users do not count: there is no need to log in")
	case !ask.Certificate:
		ctx, cancel := context.WithTimeout(l.node.ctx, r.left())
		defer cancel()
		return l.check(ctx, judge, asker(r), ask.Name, ask.Password)
	case r.from != auth.Gateway && r.from != auth.System:
		return nil, api.Errorf(api.KindPermissionDenied, "only a gateway can say whose certificate it has seen")
	}
	u := judge.Users[ask.Name]
	if u == nil {
		return nil, api.Errorf(api.KindLoginFailed, "there is no user %q, whom the certificate names", ask.Name)
	}
	return u, nil
}

// asker is whose passwords take turns with those of others: a user's, or those that come
// through a connection of a gateway.
func asker(r *request) string {
	if r.from == auth.Gateway {
		return r.sender()
	}
	return r.from
}

// change has users and roles changed, after the passwords have been hashed.
func (l *logins) change(r *request, ask *kvpb.AuthChangeRequest) {
	if l.node.published().Roster.GetVersion() < roster.VersionAuth {
		r.fail(mvcc.ErrNoUsersYet) // the log would remember it as the answer to the request's id
		return
	}
	go func() {
		err := l.hashAll(r, ask)
		if err == nil {
			err = r.parsed.PlanAuth()
		}
		if err != nil {
			r.fail(err)
			return
		}
		r.later = func(res mvcc.Result) { l.node.tellBehind(r, res) }
		l.node.write(r)
	}()
}

func (l *logins) hashAll(r *request, ask *kvpb.AuthChangeRequest) error {
	ctx, cancel := context.WithTimeout(l.node.ctx, r.left())
	defer cancel()
	for _, w := range wire.Logins(ask) {
		if w.Password == "" {
			continue
		}
		var failed error
		err := l.passwords.hash(ctx, asker(r), func() {
			w.PasswordHash, failed = bcrypt.GenerateFromPassword([]byte(w.Password), bcrypt.DefaultCost)
		})
		if err := cmp.Or(err, failed); err != nil {
			return err
		}
		w.Password = ""
	}
	for _, c := range ask.Changes {
		if s := c.GetEnable(); s != nil {
			s.TokenKey = []byte(rand.Text())
		}
	}
	return nil
}

// tellAuth answers whether users count, and who asks.
func (n *Node) tellAuth(r *request) {
	p := n.published()
	resp := &kvpb.AuthStatusResponse{Enabled: p.Judge != nil, AuthRevision: p.Auth.Settings.Revision, User: p.Judge.Name(r.parsed.Principal)}
	a, err := r.parsed.Answer(resp, p.Revision)
	if err != nil {
		r.fail(err)
		return
	}
	r.reply(a)
}

const subjectApplied = "applied" // on the peer bus

// appliedMessage asks whether a node has applied an entry, and answers how far it has come.
type appliedMessage struct {
	Index uint64 `json:"index"`
	// Enforced asks for an authEpoch instead: see awaitEnforced. Older nodes ignore it.
	Enforced uint64 `json:"enforced,omitempty"`
}

// tellBehind answers a change of users and roles when all members have applied it or, after
// a while, with the names of those that have not.
func (n *Node) tellBehind(r *request, res mvcc.Result) {
	resp, ok := res.Response.(*kvpb.AuthChangeResponse)
	if !ok {
		r.done(res)
		return
	}
	go func() {
		resp.Behind = n.behindOf(n.published().Index)
		r.done(res)
	}()
}

// behindOf names the members that have not applied an entry within helloTimeout.
func (n *Node) behindOf(index uint64) (behind []string) {
	body, err := json.Marshal(appliedMessage{Index: index})
	if err != nil {
		panic(err) // a number
	}
	answers := askPeers(n.ctx, n.seat, n.peers, subjectApplied, body)
	ctx, cancel := context.WithTimeout(n.ctx, helloTimeout)
	defer cancel()
	until(ctx, func() bool { return n.published().Auth == n.logins.revised.Load() })
	if ctx.Err() != nil {
		behind = append(behind, n.cfg.Name)
	}
	for _, m := range n.seat.others() {
		var a appliedMessage
		if json.Unmarshal(answers[m.Id], &a) != nil || a.Index < index {
			behind = append(behind, nameOf(m))
		}
	}
	slices.Sort(behind)
	return behind
}

// answerApplied answers another node once this one has applied an entry.
func (n *Node) answerApplied(m *nats.Msg) {
	var q appliedMessage
	if err := json.Unmarshal(m.Data, &q); err != nil || !n.joined.Load() {
		return
	}
	if q.Enforced != 0 {
		go n.answerEnforced(m, q.Enforced)
		return
	}
	go func() {
		ctx, cancel := context.WithTimeout(n.ctx, helloTimeout)
		defer cancel()
		until(ctx, func() bool { return n.published().Index >= q.Index && n.published().Auth == n.logins.revised.Load() })
		body, err := json.Marshal(appliedMessage{Index: n.published().Index})
		if err != nil {
			panic(err) // a number
		}
		_ = m.Respond(body) // the asker counts this node as behind
	}()
}
