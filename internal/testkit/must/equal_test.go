package must

import (
	"fmt"
	"io"
	"testing"
)

// recorder keeps the message with which a test would have ended.
type recorder struct {
	testing.TB
	message string
}

func (r *recorder) Fatalf(format string, args ...any) { r.message = fmt.Sprintf(format, args...) }

func TestEqualPrintsBothValues(t *testing.T) {
	for name, c := range map[string]struct {
		check func(testing.TB)
		want  string
	}{
		"equal numbers": {func(t testing.TB) { Equal(t, 1, 1) }, ""},
		"equal slices":  {func(t testing.TB) { DeepEqual(t, []int{1}, []int{1}) }, ""},
		"numbers":       {func(t testing.TB) { Equal(t, 1, 2) }, "got 1, want 2"},
		"strings":       {func(t testing.TB) { Equal(t, "a ", "") }, `got "a ", want ""`},
		"errors":        {func(t testing.TB) { Equal(t, io.EOF, nil) }, "got EOF, want <nil>"},
		"slices":        {func(t testing.TB) { DeepEqual(t, []string{"a b"}, []string{"a", "b"}) }, `got ["a b"], want ["a" "b"]`},
	} {
		t.Run(name, func(t *testing.T) {
			r := &recorder{TB: t}
			c.check(r)
			if r.message != c.want {
				t.Errorf("the message is %q, want %q", r.message, c.want)
			}
		})
	}
}

func (r *recorder) Fatal(args ...any) { r.message = fmt.Sprint(args...) }

func TestGetEndsItsOwnTest(t *testing.T) {
	r := &recorder{TB: t}
	Equal(t, In(r).Get(7, nil), 7)
	Equal(t, r.message, "")
	In(r).Get(0, io.EOF)
	Equal(t, r.message, "EOF")
}
