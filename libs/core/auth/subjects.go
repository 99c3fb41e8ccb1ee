package auth

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/subject"
)

// Subjects are those of events that a principal may subscribe to, apart from the denied
// ones. A subscription to a wildcard gets all below it, so that a range has a subject only
// if it is one key, or all keys below a prefix; events in other ranges can be asked for
// (kv.history, kv.feed).
type Subjects struct {
	Allow, Deny []string
}

var (
	everything = keyspace.Range{Lower: []byte{0}}
	// rooted is the keys that begin with a slash: those of all subjects but the ones that
	// begin with `~`.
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
	r := v.of(u)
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

// appendSubjects adds the subjects of a range: that of its first key, and of the keys
// below the prefix that begins there.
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
