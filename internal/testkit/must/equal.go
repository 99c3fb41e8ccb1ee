package must

import (
	"reflect"
	"testing"
)

// Equal ends the test unless got equals want, and prints both values.
func Equal[T comparable](t testing.TB, got, want T) {
	t.Helper()
	if got != want {
		failUnequal(t, got, want)
	}
}

// DeepEqual is Equal for slices, maps and other values that reflect.DeepEqual compares.
func DeepEqual[T any](t testing.TB, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		failUnequal(t, got, want)
	}
}

// failUnequal quotes text, so that spaces and empty strings are visible.
func failUnequal(t testing.TB, got, want any) {
	t.Helper()
	switch got.(type) {
	case string, []string, []byte, map[string]string:
		t.Fatalf("got %q, want %q", got, want)
	default:
		t.Fatalf("got %+v, want %+v", got, want)
	}
}
