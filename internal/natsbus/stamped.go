package natsbus

import (
	"strings"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
)

// anyServer replaces the server token in the subject of a request that any server may handle. Real tokens are in hex.
const anyServer = "any."

// Stamped returns the subject prefix that StampAt adds to requests: kvat.SERVER.s.STAMP. An empty server stands for any server.
// To subscribe to requests with any stamp, pass the stamp "*".
func Stamped(server, stamp string) string {
	at := accounts.SubjectAt + anyServer
	if server != "" {
		at = At(server)
	}
	return at + accounts.TokenStamp + stamp + "."
}

// CutStamp removes the prefix of At or Stamped from a subject. The stamp is empty if the subject has none.
func CutStamp(arrived string) (stamp, subject string) {
	subject, found := strings.CutPrefix(arrived, accounts.SubjectAt)
	if !found {
		return "", arrived
	}
	_, subject, _ = strings.Cut(subject, ".")
	if rest, found := strings.CutPrefix(subject, accounts.TokenStamp); found {
		stamp, subject, _ = strings.Cut(rest, ".")
	}
	return stamp, subject
}

// StampAt is like AnswerAt, but adds the subject prefix of Stamped instead of that of At. That prefix contains a stamp, by which
// the node refuses late copies of a write and outdated logins. StampAt stamps the requests of principals and, if anonymous is
// true, those of anonymous clients. The NATS server adds the stamp when it reads a request, so no client can choose it.
func (b *ClientBus) StampAt(subjects []string, server, stamp string, anonymous bool) error {
	stamped := Stamped(server, stamp)
	if anonymous {
		return b.mapRequests(subjects, stamped, stamped)
	}
	return b.mapRequests(subjects, atOrAny(server), stamped)
}

func atOrAny(server string) string {
	if server == "" {
		return ""
	}
	return At(server)
}
