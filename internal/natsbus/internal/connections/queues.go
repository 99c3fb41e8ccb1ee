package connections

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
)

// LinkGroupsBytesMax bounds the total length of the queue group names with which an event is sent over one leaf link. By default,
// the NATS server at the other end closes the link if a protocol line, which also holds the subject, exceeds 64 KiB.
const LinkGroupsBytesMax = 56 << 10

// FitQueueGroups shortens a list of a subject's NATS queue groups to at most bytesMax bytes. Each name in the list is followed by
// a space. Connections whose group names are shortest in total get their groups into the list first.
//
// A client whose groups do not fit is disconnected, so that it cannot miss an event and stay connected. A leaf link also serves
// other clients, so it stays connected, and only its longest group names are left out.
func (t *Table) FitQueueGroups(interest natsx.Interest, subject string, groups []byte, bytesMax int) (fitting []byte) {
	missing := map[string]bool{}
	for name := range strings.SplitSeq(string(groups), " ") {
		missing[name] = true
	}
	members, size := interest.QueueMembers(subject), map[server.ClientAuthentication]int{}
	for c, names := range members {
		size[c] = len(strings.Join(names, " "))
	}
	bySize := func(a, b server.ClientAuthentication) int {
		return cmp.Or(cmp.Compare(size[a], size[b]), cmp.Compare(a.GetID(), b.GetID()))
	}
	for _, c := range slices.SortedFunc(maps.Keys(members), bySize) {
		names := slices.DeleteFunc(slices.Compact(members[c]), func(name string) bool { return !missing[name] })
		end := bytesMax
		if c.Kind() == server.LEAF {
			end = min(end, len(fitting)+LinkGroupsBytesMax)
		} else if len(names) > 0 && len(fitting)+len(strings.Join(names, " ")) >= bytesMax {
			t.srv.Warnf("closing the connection from %v: the names of the queue groups on one key exceed %d bytes", c.RemoteAddress(), bytesMax)
			natsx.QueueError(c, server.ErrTooManySubs)
			t.Disconnect(c.GetID())
			continue
		}
		slices.SortFunc(names, func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) })
		for _, name := range names {
			if len(fitting)+len(name) >= end {
				t.srv.Warnf("queue groups behind the leaf link from %v get no events: the names of the groups on one key are too long", c.RemoteAddress())
				break
			}
			fitting = append(append(fitting, name...), ' ')
			delete(missing, name)
		}
	}
	return fitting
}
