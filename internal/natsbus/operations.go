package natsbus

import (
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/ops"
)

// SubjectUnknown is where a request arrives that is on no known operation's
// subject: below it stands the subject as the client sent it, so kv.frobnicate.x
// arrives on kvunknown.kv.frobnicate.x. The service subscribes to
// SubjectUnknown + ">" in a queue group and answers api.KindUnknownOperation;
// without it such a request would get the same "no responders" as a known one
// while nobody can serve it. Sender takes what follows SubjectUnknown apart: a
// principal's kv.frobnicate.x arrives on kvunknown.kvas.PRINCIPAL.kv.frobnicate.x.
const SubjectUnknown = accounts.SubjectUnknown

// Operations are the subjects of all requests. One that ends in a dot takes a
// key or the name of a lock; some others may be followed by a prefix.
var Operations = func() (subjects []string) {
	for _, op := range ops.All {
		subjects = append(subjects, op.Subject)
	}
	return subjects
}()

// hot are the operations asked most often: the server tries mappings in order,
// so that the first ones are found soonest.
var hot = []string{api.SubjectBatch, api.SubjectBatchLeader, api.SubjectGet, api.SubjectPut, api.SubjectTxn, api.SubjectRange, api.SubjectList}

// anyone stands in a mapping's source for a principal; mapped makes the destination of it.
const anyone = accounts.SubjectAs + "*."

func mapped(source string) string {
	return strings.Replace(source, anyone, accounts.SubjectAs+"{{wildcard(1)}}.", 1)
}

// mapUnknown sets up the account so that requests on unknown subjects arrive
// below SubjectUnknown, and so does what a client sends to a node past that
// node's own mapping. Mappings are tried in order, and those of known operations
// change nothing.
func mapUnknown(acc *server.Account) error {
	for _, subject := range mappedSubjects() {
		if err := acc.AddMapping(subject, mapped(subject)); err != nil {
			return err
		}
	}
	for _, subject := range []string{"kv.>", accounts.SubjectAs + ">", accounts.SubjectAt + ">"} {
		if err := acc.AddMapping(subject, SubjectUnknown+subject); err != nil {
			return err
		}
	}
	return nil
}

// mappedSubjects are those that answers and requests of known operations have, the
// latter once for anonymous clients and once for principals.
func mappedSubjects() (known []string) {
	var often, seldom []string
	for _, subject := range hot {
		often = append(often, ops.All[slices.Index(Operations, subject)].Patterns()...)
	}
	for _, op := range ops.All {
		if !slices.Contains(hot, op.Subject) {
			seldom = append(seldom, op.Patterns()...)
		}
	}
	known = slices.Concat(often, []string{accounts.SubjectInbox + ">", accounts.SubjectReply + ">", accounts.SubjectRelay + ">"}, accounts.KeyValueSubjects)
	for _, s := range often {
		known = append(known, anyone+s)
	}
	known = append(known, seldom...)
	for _, s := range seldom {
		known = append(known, anyone+s)
	}
	return known
}
