package retention

import (
	"cmp"
	"slices"
	"sort"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// refBytes is the memory of a Ref without its key.
const refBytes = 48

// Ref says where a version is stored. Reader.Find reads the version.
type Ref struct {
	Position api.Position
	key      string
	rule     uint64 // the id of the rule that has the row, or 0 for a live record
	number   int64  // of the row in its list
}

// Live reports whether the version is a key's record, and not a row of a retention rule.
func (r Ref) Live() bool { return r.rule == 0 }

// SameVersion reports whether two references are to copies of the same version.
func (r Ref) SameVersion(other Ref) bool { return r.Position == other.Position && r.key == other.key }

func (r Ref) bytes() int { return refBytes + len(r.key) }

// ListQuery selects the versions of a Listing.
type ListQuery struct {
	Key, End []byte       // the range, as in requests
	Before   api.Position // only versions before this position are selected
	After    int64        // only versions of later revisions are selected
	Least    int          // the listing has at least this many versions, if that many exist; it is positive
	// Bytes, if it is not 0, allows further versions until the listing has this size. The listing gets at most one for each record
	// or list that was read to make it, so they multiply its cost only by a constant.
	Bytes int
}

// Listing has references to the newest versions before a position. It is immutable.
type Listing struct {
	// Refs is sorted by position, newest first, and then by key. It has one element for each copy of a version, and never ends
	// between versions with the same position.
	Refs      []Ref
	Before    api.Position // that of the query
	More      bool         // older versions were left out
	Rewritten bool         // a record of the range is not the first version of its key
	Bytes     int          // the memory of Refs
	Read      int          // the records and lists that were read to find the newest version of each key
}

// From returns the references that are before a position.
func (l *Listing) From(before api.Position) []Ref {
	return l.Refs[sort.Search(len(l.Refs), func(i int) bool { return before.After(l.Refs[i].Position) }):]
}

// List lists the newest versions of a range, among the live records of the reader records and the rows of all of r's rules.
//
// List works in two rounds, to read few rows. The first round offers only the newest version before the position of each key. If
// that version is not selected, an older one of the same key would not be either. So the second round reads older versions only
// for the selected keys.
//
// For example, with a limit of 2, key a has the revisions 9 and 8, b has 7 and 2, and c has 5 and 4. The first round selects 9
// and 7. The second offers 8 and 2, and never reads 4. The result is 9 and 8.
func (r *Reader) List(records *Reader, q ListQuery) (*Listing, error) {
	s := &selection{q: q, Before: q.Before, floor: api.End(q.After)}
	err := records.Records(q.Key, q.End, func(rec *Version) (bool, error) {
		s.Rewritten = s.Rewritten || rec.Version > 1
		s.Read++
		s.offer(rec)
		return true, nil
	})
	if err != nil {
		return nil, err
	}
	keys := keyspace.Of(q.Key, q.End)
	for _, rule := range r.Rules.overlapping(keys) {
		err := r.lists(rule, keys, false, func(l *list) (bool, error) {
			s.Read++
			v, err := r.newest(l, func(v *Version) bool { return q.Before.After(v.Position()) })
			if v != nil {
				s.offer(v)
			}
			return true, err
		})
		if err != nil {
			return nil, err
		}
	}
	s.firstRoundDone = true
	s.trim()
	for _, ref := range slices.Clone(s.Refs) {
		if err := r.offerOlder(ref, s); err != nil {
			return nil, err
		}
	}
	s.trim()
	s.Refs = slices.Clone(s.Refs) // without spare capacity
	return &s.Listing, nil
}

// offerOlder offers the versions that precede a row in its list, from new to old, until s refuses one.
func (r *Reader) offerOlder(ref Ref, s *selection) error {
	if ref.Live() || ref.number == 0 || !ref.Position.After(s.floor) {
		return nil
	}
	l, err := r.listOf(ref)
	if err != nil {
		return err
	}
	for i := ref.number - l.first - 1; i >= 0; i-- {
		v, err := r.versionAt(l, i)
		if err != nil {
			return err
		}
		if !s.offer(v) {
			break
		}
	}
	return r.live.Check()
}

// listOf returns the list in which a reference names a row. The list is empty if its rule has been removed.
func (r *Reader) listOf(ref Ref) (*list, error) {
	key := []byte(ref.key)
	for _, rule := range r.Rules.Covering(nil, key) {
		if rule.id == ref.rule {
			return r.list(rule, key)
		}
	}
	return &list{}, nil
}

// Find returns the version of a reference, or nil if it has been removed since it was listed.
func (r *Reader) Find(ref Ref) (*Version, error) {
	if ref.Live() {
		return r.live.Get([]byte(ref.key))
	}
	l, err := r.listOf(ref)
	if err != nil || ref.number < l.first || ref.number >= l.next {
		return nil, err
	}
	v, err := r.versionAt(l, ref.number-l.first)
	if err != nil || v.Position() != ref.Position { // the numbers of an emptied list are used again
		return nil, err
	}
	return v, nil
}

// selection builds a Listing from versions that are offered in any order. Its memory is proportional to that of the result.
type selection struct {
	Listing
	q     ListQuery
	floor api.Position // all versions after it are in Refs, and no others

	firstRoundDone bool
	kept           int // the length of Refs after the last trim
}

// offer adds a version if it is selected so far, and reports whether it was.
func (s *selection) offer(v *Version) bool {
	at := v.Position()
	if !s.q.Before.After(at) || !at.After(s.floor) {
		return false
	}
	ref := Ref{Position: at, key: string(v.Key), rule: v.rule, number: v.number}
	s.Refs, s.Bytes = append(s.Refs, ref), s.Bytes+ref.bytes()
	if n := len(s.Refs); n > 2*max(s.kept, s.q.Least) && s.exceeds(n/2, s.Bytes/2) {
		s.trim()
	}
	return true
}

// exceeds reports whether so many references with this size are more than ListQuery.Bytes allows.
func (s *selection) exceeds(refs, bytes int) bool {
	return bytes > s.q.Bytes || (s.firstRoundDone && refs > s.Read)
}

// trim sorts the references, and drops the oldest ones that the query has no room for. Among the copies of a version, the live
// record comes first.
func (s *selection) trim() {
	slices.SortFunc(s.Refs, func(a, b Ref) int {
		if order := b.Position.Compare(a.Position); order != 0 {
			return order
		}
		return cmp.Or(strings.Compare(a.key, b.key), cmp.Compare(a.rule, b.rule))
	})
	s.Bytes = 0
	versions := 0
	for i, ref := range s.Refs {
		if versions >= s.q.Least && ref.Position != s.Refs[i-1].Position && s.exceeds(i+1, s.Bytes+ref.bytes()) {
			clear(s.Refs[i:])
			s.Refs, s.floor, s.More = s.Refs[:i], ref.Position, true
			break
		}
		if i == 0 || !ref.SameVersion(s.Refs[i-1]) {
			versions++
		}
		s.Bytes += ref.bytes()
	}
	s.kept = len(s.Refs)
}
