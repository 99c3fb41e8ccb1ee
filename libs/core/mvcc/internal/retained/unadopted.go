package retained

import "github.com/kvorum/kvorum/internal/keys/keyspace"

// AsAdopted returns the counts and the last revision that a bucket's rule will have once it has adopted its keys. If
// it is adopting and has more than limit versions, only their numbers are right, and complete is false.
func (r *Reader) AsAdopted(rule *Rule, limit int64) (counts Counts, last int64, complete bool, err error) {
	counts, last = rule.Counts, rule.Last
	if !rule.adopting {
		return counts, last, true, nil
	}
	rest := rule.keys().Intersect(keyspace.Range{Lower: rule.cursor})
	n, err := r.live.Count(rest.Lower, rest.End())
	counts.Versions, counts.Keys = counts.Versions+n, counts.Keys+n
	if err != nil || counts.Versions > limit {
		return counts, last, false, err
	}
	err = r.live.Scan(rest.Lower, rest.End(), func(v *Version) (bool, error) {
		counts.Bytes, counts.LiveBytes, last = counts.Bytes+v.bytes(), counts.LiveBytes+v.bytes(), max(last, v.Mod)
		return true, nil
	})
	return counts, last, true, err
}
