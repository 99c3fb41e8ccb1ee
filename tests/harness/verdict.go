package harness

import "testing"

// Verdict begins the check of a safety property, and returns the function that ends it. If the test
// fails in between, tools/testreport does not run it again.
func Verdict(t testing.TB) (end func()) {
	failed := t.Failed()
	return func() {
		if t.Failed() && !failed {
			t.Log("NO RERUN: a safety check has failed")
		}
	}
}
