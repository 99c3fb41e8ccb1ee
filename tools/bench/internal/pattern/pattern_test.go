package pattern

import "testing"

func TestPatterns(t *testing.T) {
	for _, x := range []struct {
		pattern, row string
		want         bool
	}{
		{"put/64", "put/64", true}, {"put/64", "put/640", false}, {"put/*", "put/64", true}, {"put/*", "compare-and-put/64", false},
		{"*put/64", "compare-and-put/64", true}, {"watch-*", "watch-max/100", true}, {"*", "watch-max/100", true}, {"get*", "get-serializable/1", true},
		{"*/64", "put/64", true}, {"put/?", "put/64", false},
	} {
		if got := Matches(x.pattern, x.row); got != x.want {
			t.Errorf("%s matches %s: %v", x.pattern, x.row, got)
		}
	}
}
