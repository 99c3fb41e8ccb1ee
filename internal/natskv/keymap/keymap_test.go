package keymap

import (
	"regexp"
	"strings"
	"testing"
)

var examples = map[string]string{
	"primary": "/db/primary", "a.b": "/db/a/b", "web-1/2": "/db/web-1.2", "size=20": "/db/size=20", "a=xyz": "/db/a=xyz", "a=x41": "/db/a=x41",
	"a=x20b": "/db/a b", "system=x3Anode": "/db/system:node", "a=x3D20b": "/db/a=x20b", "=x2A": "/db/*",
	"dir.=x2F": "/db/dir/", "=x2F": "/db/", "=x3D2F": "/db/=x2F", "a=x2F": "/db/a=x2F",
}

func TestKeys(t *testing.T) {
	for key, stored := range examples {
		if got, ok := Key("db", key); !ok || string(got) != stored {
			t.Errorf("%s is stored as %q, %v", key, got, ok)
		}
		if got := Subject("db", []byte(stored)); got != "$KV.db."+key {
			t.Errorf("%q has the subject %s", stored, got)
		}
	}
	for _, key := range []string{"", "a.", ".a", "a..b", "a b", "*", "a.>", "é", "a\r\n"} {
		if got, ok := Key("db", key); ok {
			t.Errorf("%q is stored as %q", key, got)
		}
	}
}

// clientKey is what nats.go accepts.
var clientKey = regexp.MustCompile(`^[-/_=a-zA-Z0-9]+(\.[-/_=a-zA-Z0-9]+)*$`)

func FuzzKeysAreOneToOne(f *testing.F) {
	for key, stored := range examples {
		f.Add(key)
		f.Add(strings.TrimPrefix(stored, "/db/"))
	}
	f.Fuzz(func(t *testing.T, text string) {
		key := strings.TrimPrefix(Subject("db", []byte("/db/"+text)), "$KV.db.")
		if back, _ := Key("db", key); !clientKey.MatchString(key) || string(back) != "/db/"+text {
			t.Fatalf("stored %q -> %q -> %q", text, key, back)
		}
		stored, ok := Key("db", text)
		if ok != clientKey.MatchString(text) || ok && Subject("db", stored) != "$KV.db."+text {
			t.Fatalf("key %q -> %q, %v", text, stored, ok)
		}
	})
}

// subjectMatches is NATS's rule for wildcards.
func subjectMatches(filter, subject []string) bool {
	if len(filter) == 0 || len(subject) == 0 {
		return len(filter) == len(subject)
	}
	return filter[0] == ">" && len(filter) == 1 || (filter[0] == "*" || filter[0] == subject[0]) && subjectMatches(filter[1:], subject[1:])
}

func FuzzFilterMatchesLikeNATS(f *testing.F) {
	for _, filter := range []string{">", "$KV.>", "*.*.a", "$KV.db.>", "$KV.db.a", "$KV.db.*", "$KV.db.a.>", "$KV.db.*.b", "$KV.db.a.*", "$KV.db", "$KV.other.a", "$KV.db.>.b"} {
		for _, key := range []string{"a", "ab", "a/b", "a/", "a/b/c", "a.b", ""} {
			f.Add(filter, key)
		}
	}
	f.Fuzz(func(t *testing.T, subject, key string) {
		stored := "/db/" + key
		want := subjectMatches(strings.Split(subject, "."), strings.Split(Subject("db", []byte(stored)), "."))
		filter, ok := ParseFilter("db", subject)
		if !ok && (strings.Contains(subject, "=x2A") || strings.Contains(subject, "=x3E")) {
			return
		}
		if got := ok && filter.Match(stored); got != want {
			t.Fatalf("%q as %+v matches %q: %v", subject, filter, stored, got)
		}
		if want && !filter.Single() {
			from, end := filter.Range()
			if below, above := stored < string(from), stored >= string(end); below || above {
				t.Fatalf("%q is outside the range of %+v", stored, filter)
			}
		}
		if only, some := BucketsOf(subject); want && (!some || only != "" && only != "db") {
			t.Fatalf("%q has the buckets %q, %v", subject, only, some)
		}
	})
}
