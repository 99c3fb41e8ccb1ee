package subcommand

import (
	"strings"
	"testing"
	"testing/synctest"
)

func TestOnlyLongTransfersShowProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mebibytes := []int64{1, 2, 2, 3, 4, 5, 5, 5, 5} // after each second
		next := func() (n int64) {
			n, mebibytes = mebibytes[0]<<20, mebibytes[1:]
			return n
		}
		var out strings.Builder
		printProgress(&out, next, func() bool { return len(mebibytes) == 0 })
		if want := "kvorum: " + Size(5<<20) + " transferred, " + Size(1<<20) + "/s\n"; out.String() != want {
			t.Errorf("%q, want %q", out.String(), want)
		}
	})
}
