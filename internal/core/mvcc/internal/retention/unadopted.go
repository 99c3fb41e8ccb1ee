package retention

import "github.com/kvorum/kvorum/libs/shared/keyspace"

// LiveKeys counts the existing keys under a retention rule's prefix, including those that the rule has not indexed yet, and those
// that it hides for a purge.
func (r *Reader) LiveKeys(rule *Rule) (int64, error) {
	all := rule.keys()
	return r.live.Count(all.Lower, all.End())
}

// AsAdopted returns the counts and the last revision that a bucket's retention rule will have once it has adopted (counted and
// indexed) all existing keys.
//
// If the rule is still adopting and has more than limit versions, including hidden ones, AsAdopted does not scan the keys, and
// complete is false. Only counts.Versions and counts.Keys are correct then. If the rule is also Purging, even these two lack the
// keys that are not adopted yet.
func (r *Reader) AsAdopted(rule *Rule, limit int64) (counts Counts, last int64, complete bool, err error) {
	counts, last = rule.Counts, rule.Last
	if !rule.adopting {
		return counts, last, true, nil
	}
	keys, err := r.LiveKeys(rule)
	if versions := counts.Versions - counts.Keys + keys; err != nil || versions > limit {
		if !rule.Purging {
			counts.Versions, counts.Keys = versions, keys
		}
		return counts, last, false, err
	}
	rest := rule.keys().Intersect(keyspace.Range{Lower: rule.cursor})
	err = r.live.Scan(rest.Lower, rest.End(), func(v *Version) (bool, error) {
		if rule.adoptable(v) {
			counts.Versions, counts.Keys = counts.Versions+1, counts.Keys+1
			counts.Bytes, counts.LiveBytes, last = counts.Bytes+v.bytes(), counts.LiveBytes+v.bytes(), max(last, v.Mod)
		}
		return true, nil
	})
	return counts, last, true, err
}
