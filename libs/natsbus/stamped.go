package natsbus

import (
	"strings"

	"github.com/kvorum/kvorum/libs/natsbus/internal/accounts"
)

// anyServer takes the place of a server's token, which is in hex.
const anyServer = "any."

// Stamped is what stands before the subject of a request that StampAt sends to a server's process, or to any if
// server is empty: kvat.SERVER.s.STAMP. Subscribe with the stamp "*".
func Stamped(server, stamp string) string {
	at := accounts.SubjectAt + anyServer
	if server != "" {
		at = At(server)
	}
	return at + accounts.TokenStamp + stamp + "."
}

// CutStamp removes what At or Stamped have put before a subject. The stamp is empty if there is none.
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

// StampAt is AnswerAt with Stamped in the place of At: for the requests of principals, and also for those of anonymous
// clients if anonymous is set. The server adds the stamp when it reads a request, and no client can choose it.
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
