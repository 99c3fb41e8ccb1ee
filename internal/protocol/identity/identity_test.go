package identity

import "testing"

// Later releases must read what this one announces, and may add tokens.
func TestSubject(t *testing.T) {
	for subject, want := range map[string]Identity{"kvcluster.node.-00ff.8.1000": {Node, "00ff", 8, 1000}, "kvcluster.fanout.-.0.0": {Kind: FanOut}} {
		if got := Parse([]string{"other", subject + ".more"}); got != want || want.Subject() != subject {
			t.Errorf("%s is read as %v, and written as %s", subject, got, want.Subject())
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("kvcluster.node.-00ff.8.1000")
	f.Add("kvcluster.node..x.")
	f.Fuzz(func(t *testing.T, subject string) {
		if i := Parse([]string{subject}); Parse([]string{i.Subject()}) != i {
			t.Errorf("%q does not survive its encoding", subject)
		}
	})
}
