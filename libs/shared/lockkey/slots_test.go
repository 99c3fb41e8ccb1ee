package lockkey

import (
	"strings"
	"testing"
)

func FuzzParse(f *testing.F) {
	for _, seed := range []string{"", "limit=3", "limit=3 host pid 7", "limit=0 a", "limit=-1", "limit=x", "3 a"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if limit, holder := ParseSlot([]byte(text)); limit < 0 || limit == 0 && holder != text {
			t.Errorf("%q is read as %d, %q", text, limit, holder)
		}
		if limit, holder := ParseSlot(SlotValue(7, text)); limit != 7 || holder != strings.TrimSuffix(text, " ") {
			t.Errorf("the holder %q returns as %d, %q", text, limit, holder)
		}
	})
}
