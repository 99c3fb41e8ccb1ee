package harness

import "testing"

// setUp begins a step that precedes what a test checks, and returns the function that ends it. If the
// test's first failure is in between, tools/testrun runs the test once more.
func setUp(t testing.TB) (end func()) {
	failed := t.Failed()
	return func() {
		if t.Failed() && !failed {
			t.Log("SET-UP FAILED")
		}
	}
}
