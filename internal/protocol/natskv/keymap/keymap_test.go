package keymap

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

var examples = map[string]string{
	"primary": "/db/primary", "a.b": "/db/a/b", "web-1/2": "/db/web-1.2", "size=20": "/db/size=20", "a=xyz": "/db/a=xyz", "a=x41": "/db/a=x41",
	"a=x20b": "/db/a b", "system=x3Anode": "/db/system:node", "a=x3D20b": "/db/a=x20b", "=x2A": "/db/*",
	"dir.=x2F": "/db/dir/", "=x2F": "/db/", "=x3D2F": "/db/=x2F", "a=x2F": "/db/a=x2F",

	"user:1": "/db/user:1=xRAW", "user=x3A1": "/db/user:1", "a.é/=x20.b": "/db/a/é.=x20=xRAW/b", "*": "/db/*=xRAW", "a>": "/db/a>=xRAW",
	"a=xRAW": "/db/a=xRAW", "=x20=xRAW": "/db/ =xRAW", "=x3A=xRAW": "/db/:=xRAW=xRAW", ":=xRAW": "/db/:=xRAW=xRAW=xRAW",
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
	for _, key := range []string{"", "a.", ".a", "a..b", "a b", "é\t", "a:\r", "a:\n"} {
		if got, ok := Key("db", key); ok {
			t.Errorf("%q is stored as %q", key, got)
		}
	}
}

// clientKey is what nats.go accepts.
var clientKey = regexp.MustCompile(`^[-/_=a-zA-Z0-9]+(\.[-/_=a-zA-Z0-9]+)*$`)

// subjectKey is what a subject can have.
var subjectKey = regexp.MustCompile(`^[^. \t\r\n]+(\.[^. \t\r\n]+)*$`)

func FuzzKeysAreOneToOne(f *testing.F) {
	for key, stored := range examples {
		f.Add(key)
		f.Add(strings.TrimPrefix(stored, "/db/"))
	}
	r, parts := rand.New(rand.NewPCG(1, 2)), []string{"a", ":", " ", ".", "/", "=x", "3A", "3D", "2F", rawMark, rawMark}
	for range 2000 {
		text := ""
		for range r.IntN(7) {
			text += parts[r.IntN(len(parts))]
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		key := strings.TrimPrefix(Subject("db", []byte("/db/"+text)), "$KV.db.")
		if back, _ := Key("db", key); !subjectKey.MatchString(key) || !clientKey.MatchString(key) && !strings.Contains(text, rawMark) || string(back) != "/db/"+text {
			t.Fatalf("stored %q -> %q -> %q", text, key, back)
		}
		stored, ok := Key("db", text)
		if ok != subjectKey.MatchString(text) || ok && Subject("db", stored) != "$KV.db."+text {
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
	for _, filter := range []string{">", "$KV.>", "*.*.a", "$KV.db.>", "$KV.db.a", "$KV.db.*", "$KV.db.a.>", "$KV.db.*.b", "$KV.db.a.*", "$KV.db", "$KV.other.a", "$KV.db.>.b", "$KV.db.a:.*", "$KV.db.a*"} {
		for _, key := range []string{"a", "ab", "a/b", "a/", "a/b/c", "a.b", "", "a:/b", "a:=xRAW/b", "a*=xRAW", "*=xRAW"} {
			f.Add(filter, key)
		}
	}
	f.Fuzz(func(t *testing.T, subject, key string) {
		stored := "/db/" + key
		want := subjectMatches(strings.Split(subject, "."), strings.Split(Subject("db", []byte(stored)), "."))
		filter, ok := ParseFilter("db", subject)
		if !ok && (strings.Contains(subject, "=x2A") || strings.Contains(subject, "=x3E") || strings.Contains(subject, ".>.")) {
			return
		}
		if got := ok && Patterns(filter).Match(stored); got != want {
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

func TestEnclosing(t *testing.T) {
	for keys, want := range map[string]string{"a.b": "/db/a/b", "a.b a.b": "/db/a/>", "a.b a.c.*": "/db/a/>", "a.> a.b.c": "/db/a/>", "a.b a": "/db/>", "ab.c a.c": "/db/>"} {
		var filters []Filter
		for key := range strings.FieldsSeq(keys) {
			f, _ := ParseFilter("db", "$KV.db."+key)
			filters = append(filters, f)
		}
		if got := Enclosing(filters).Pattern; got != want {
			t.Errorf("%s are within %s, want %s", keys, got, want)
		}
	}
}
