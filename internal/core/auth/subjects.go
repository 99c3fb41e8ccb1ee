package auth

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/subject"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// Subjects are the NATS subjects of events that a principal may subscribe to: those in Allow, except those in Deny.
//
// A wildcard subscription receives everything below its subject. So subjects can cover a readable range completely only if the
// range is a single key, or all keys below a prefix. A client must request the events of other ranges with kv.history or kv.feed.
type Subjects struct {
	Allow, Deny []string
}

var (
	everything = keyspace.Range{Lower: []byte{0}}
	// rooted is the keys that begin with a slash. Their subjects are all those that do not begin with the token `~`.
	rooted = keyspace.Prefix([]byte("/"))
)

// Subjects lists what a principal may subscribe to. Both lists are sorted.
func (v *View) Subjects(principal string) Subjects {
	all := Subjects{Allow: []string{api.SubjectProgress, "kvtail.>", api.SubjectWatch + ">"}}
	if v == nil || principal == System {
		return all
	}
	u := v.byID[principal]
	if u == nil {
		return Subjects{}
	}
	r := v.rightsOf(u)
	switch {
	case r.root || r.read.Covers(everything):
		return all
	case r.read.Covers(rooted):
		all.Deny = []string{api.SubjectTailKey + "~.>", api.SubjectTailUnder + "~", api.SubjectTailUnder + "~.>", api.SubjectWatch + "~.>"}
		return all
	}
	some := []string{api.SubjectProgress}
	for _, s := range r.read {
		some = appendSubjects(some, s)
	}
	slices.Sort(some)
	return Subjects{Allow: slices.Compact(some)}
}

// appendSubjects appends the subjects that a user who may read the range s may subscribe to. These are the subjects of the
// range's first key. If the range also covers all keys below that key, taken as a folder, the subjects of that folder are
// appended too.
func appendSubjects(all []string, s keyspace.Range) []string {
	if tokens, full := subject.Event(s.Lower); full {
		all = append(all, api.SubjectWatch+tokens, api.SubjectTailKey+tokens)
	}
	prefix := append(bytes.Clone(bytes.TrimSuffix(s.Lower, []byte("/"))), '/')
	if tokens, err := subject.EncodePrefix(prefix); err == nil && s.Covers(keyspace.Prefix(prefix)) {
		all = append(all, api.SubjectWatch+tokens+".>", api.SubjectTailUnder+tokens, api.SubjectTailUnder+tokens+".>", api.SubjectTailKey+tokens+".>")
	}
	return all
}
