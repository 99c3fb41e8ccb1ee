package wire

import (
	"cmp"
	"strings"

	"github.com/nats-io/nkeys"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// completeAuth validates a change of users and roles. Its command is built later, by PlanAuth, once the passwords have been
// hashed.
func (r *Request) completeAuth(ask *kvpb.AuthChangeRequest, h headers) (err error) {
	if r.MsgID, err = h.msgID(); err != nil {
		return err
	}
	for _, l := range Logins(ask) {
		if err := checkNewLogin(l); err != nil {
			return err
		}
	}
	return mvcc.Check(&command.Command{Op: &command.Command_Auth{Auth: withoutSecrets(ask)}})
}

// Logins returns the credentials that the changes give to new or existing users.
func Logins(ask *kvpb.AuthChangeRequest) (all []*kvpb.Login) {
	for _, c := range ask.Changes {
		if l := c.GetAddUser(); l != nil {
			all = append(all, l)
		}
		if l := c.GetSetLogin(); l != nil {
			all = append(all, l)
		}
	}
	return all
}

// checkNewLogin validates the credentials that a change gives to a user. Its errors never quote a rejected value, which may be a
// password or a private key.
func checkNewLogin(l *kvpb.Login) error {
	switch {
	case l.Password != "" && len(l.PasswordHash) > 0:
		return api.Errorf(api.KindBadRequest, "password and password_hash are mutually exclusive: set only one")
	case len(l.Password) > api.MaxPasswordBytes:
		return api.Errorf(api.KindBadRequest, "the password has %d bytes, more than %d", len(l.Password), api.MaxPasswordBytes)
	}
	if len(l.PasswordHash) > 0 {
		if _, err := bcrypt.Cost(l.PasswordHash); err != nil {
			return api.Errorf(api.KindBadRequest, "password_hash is not a bcrypt hash, which starts with $2 and has 60 characters")
		}
	}
	for i, k := range l.Nkeys {
		// Package nkeys accepts post-quantum keys, but no node could verify a login with such a key.
		if strings.HasPrefix(k, "UPQ") {
			return api.Errorf(api.KindBadRequest, "nkeys[%d] is a post-quantum nkey, but only Ed25519 is supported: create one with `kvorum user key`", i)
		}
		if !nkeys.IsValidPublicUserKey(k) {
			return api.Errorf(api.KindBadRequest, "nkeys[%d] is not a public user nkey, which starts with U: create one with `kvorum user key`", i)
		}
	}
	return nil
}

// withoutSecrets returns a copy of a change of users without passwords, password hashes and the token key. The request's hash is
// computed from this copy, so that the secrets cannot be guessed from that hash.
func withoutSecrets(ask *kvpb.AuthChangeRequest) *kvpb.AuthChangeRequest {
	ask = proto.CloneOf(ask)
	for _, l := range Logins(ask) {
		l.Password, l.PasswordHash, l.CurrentPassword = "", nil, ""
	}
	for _, c := range ask.Changes {
		if s := c.GetEnable(); s != nil {
			s.TokenKey = nil
		}
	}
	return ask
}

// PlanAuth builds the command of a change of users whose passwords have been hashed. A retry has different password hashes,
// because they are salted. The request hash, by which a retry is recognized as the same request, therefore leaves the password
// hashes out.
func (r *Request) PlanAuth() (err error) {
	ask := r.Ask.(*kvpb.AuthChangeRequest)
	for _, l := range Logins(ask) {
		l.CurrentPassword = ""
	}
	for _, c := range ask.Changes {
		if s := cmp.Or(c.GetEnable(), c.GetDisable()); s != nil {
			s.Force = false // nodes of earlier releases do not know the field
		}
	}
	public := &command.Command{Op: &command.Command_Auth{Auth: withoutSecrets(ask)}}
	if _, err = command.Encode(public, r.MsgID, ""); err != nil {
		return err
	}
	r.Command = &command.Command{
		Op:    &command.Command_Auth{Auth: ask},
		MsgId: r.MsgID, RequestHash: public.RequestHash, Principal: r.Principal, VerifiedSince: r.VerifiedSince,
	}
	if err := mvcc.Check(r.Command); err != nil {
		return err
	}
	r.Entry, err = proto.Marshal(r.Command)
	return err
}

func checkLogin(ask *kvpb.LoginRequest) error {
	switch {
	case ask.Name == "" && (ask.Certificate || ask.Password != ""): // an empty request asks for a session token
		return api.Errorf(api.KindBadRequest, "the user name is empty")
	case ask.Certificate && ask.Password != "":
		return api.Errorf(api.KindBadRequest, "password and certificate are mutually exclusive")
	}
	return nil
}

// Changes describes changes of users and roles for people, without credentials.
func Changes(ask *kvpb.AuthChangeRequest) (all []string) {
	for _, c := range withoutSecrets(ask).Changes {
		text, err := kvjson.Marshal(&kvpb.AuthChangeRequest{Changes: []*kvpb.AuthChange{c}})
		if err != nil {
			text = []byte(err.Error())
		}
		all = append(all, string(text))
	}
	return all
}
