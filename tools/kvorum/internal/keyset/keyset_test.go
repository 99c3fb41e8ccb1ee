package keyset

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/libs/client"
)

func TestSet(t *testing.T) {
	var kvs []client.KeyValue
	for i, key := range []string{"/s/b", "/s/a/x", "/s/a-b/x", "/s/a", "/s/a/y/z", "/s/", "/s//x", "/st", "/s/b", "/*/a"} {
		kvs = append(kvs, client.KeyValue{Key: key, Value: fmt.Append(nil, i)})
	}
	s := New(7, kvs)
	if kv, _ := s.Get("/s/b"); string(kv.Value) != "0" {
		t.Errorf("of equal keys, number %s was kept", kv.Value)
	}
	if _, found := s.Get("/s/a/"); found || !Has(s, "/s/a/") || Has(s, "/s/b/") {
		t.Error("directories and keys are confused")
	}
	if got := fmt.Sprint(Children(s, "/s/")); got != "[a b] [a a-b]" {
		t.Errorf("children: %s", got)
	}
	for _, c := range []struct{ prefix, pattern, want string }{
		{"/s/", "a*/x", "/s/a-b/x /s/a/x <nil>"},
		{"", "/s/[ab]", "/s/a /s/b <nil>"},
		{"/*/", "?", "/*/a <nil>"},
		{"", `/\*/a`, "/*/a <nil>"},
		{"/none/", "x[", "syntax error in pattern"},
	} {
		kvs, err := Match(s, c.prefix, c.pattern)
		var got string
		for _, kv := range kvs {
			got += kv.Key + " "
		}
		got += fmt.Sprint(err)
		if got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestSpans(t *testing.T) {
	spans := Spans([]string{"/b/x", "/a/", "/b", "/a-b/", "/a/c/", "/b"}, []string{"/c", "/b", "/a/k", "/c", "/c2", "/a"})
	if got := fmt.Sprint(spans); got != "[{/a false} {/a-b/ true} {/a/ true} {/b true} {/c false} {/c2 false}]" {
		t.Error(got)
	}
}
