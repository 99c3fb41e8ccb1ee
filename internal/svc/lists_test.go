package svc

import (
	"slices"
	"testing"
)

func TestList(t *testing.T) {
	abc := []string{"a:1", "b:2", "c:3"}
	for _, in := range [][]string{
		{"a:1,b:2,c:3"}, {"a:1, b:2, c:3"}, {" a:1 ,b:2,\n  c:3,"}, {"a:1", " b:2", "c:3"}, {"a:1,,b:2", "", "c:3"},
	} {
		if got := List(in...); !slices.Equal(got, abc) {
			t.Errorf("%q: %q", in, got)
		}
	}
	if got := List("", " , "); got != nil {
		t.Errorf("nothing gives %q", got)
	}
}
