package advice

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/subject"
	"github.com/kvorum/kvorum/libs/shared/ops"
)

var subjects = regexp.MustCompile(`\bkv(watch)?\.[^ ,;]+`)

// follow returns the first subject that an error recommends.
func follow(t *testing.T, err error, kind api.Kind) string {
	t.Helper()
	e, ok := errors.AsType[*api.Error](err)
	if !ok || e.Kind != kind {
		t.Fatalf("the error is %v, want %s", err, kind)
	}
	_, advice, _ := strings.Cut(e.Message, ": ")
	return subjects.FindString(advice)
}

func TestAdviceLeadsToTheKey(t *testing.T) {
	for tokens, want := range map[string]string{
		"/db/primary":              "/db/primary",
		"db/primary":               "/db/primary",
		"%2Fdb%2fprimary":          "/db/primary",
		"/hosts/10.0.0.2:80":       "/hosts/10.0.0.2:80",
		"services.api/10.0.0.2:80": "/services/api/10.0.0.2:80",
		"db./primary":              "/db/primary",
		"~.db/primary":             "db/primary",
		"/hosts/example%2Ecom":     "/hosts/example.com",
		"hosts.a%2Eb/port":         "/hosts/a.b/port",
		"/sale/50%":                "/sale/50%",
	} {
		_, err := Key(api.SubjectPut, tokens)
		advised := follow(t, err, api.KindBadKey)
		if key, err := Key(api.SubjectPut, strings.TrimPrefix(advised, api.SubjectPut)); string(key) != want {
			t.Errorf("%s: %s has the key %q, want %q: %v", tokens, advised, key, want, err)
		}
	}
}

func TestAdviceLeadsToThePrefix(t *testing.T) {
	for tokens, want := range map[string]string{
		"/db/": "kv.list.db", "/db": "kv.list.db", "db/": "kv.list.db", "/a.b/c/": "kv.list.a%2Eb.c", "/": "kv.list",
		"db.>": "kv.list.db", "db.*": "kv.list.db", "db.*.host": "kv.list.db", "db.web-*": "kv.list.db", ">": "kv.list",
		"/db/*": "kv.list.db", "/db/*.json": "kv.list.db", "/hosts/10.0.*": "kv.list.hosts", "/*": "kv.list",
	} {
		_, _, err := Prefix(api.SubjectList, tokens)
		if got := follow(t, err, api.KindBadKey); got != want {
			t.Errorf("a list of %s: %s, want %s", tokens, got, want)
		}
		if strings.ContainsAny(tokens, "*>") {
			_, err := Key(api.SubjectGet, tokens)
			if got := follow(t, err, api.KindBadKey); got != want {
				t.Errorf("a get of %s: %s, want %s", tokens, got, want)
			}
		}
	}
}

func TestAdviceLeadsToTheOperation(t *testing.T) {
	for asked, want := range map[string]string{
		"kv.set.db.primary": "kv.put.db.primary", "kv.PUT.db.primary": "kv.put.db.primary", "kv.create.jobs.7": "kv.put.jobs.7",
		"kv.del.db.primary": "kv.delete.db.primary", "kv.ls.db": "kv.list.db", "kv.keys": "kv.list", "kv.get": "kv.get.KEY",
		"kv.status": "kv.admin.status", "kv.lease.renew": "kv.lease.keepalive", "kv.lease": "kv.lease.grant",
		"kv.txn.db": "kv.txn", "kv.elect.db": "kv.elect.campaign", "kv.db.primary": "kv.get.KEY",
		"kv.watch.db.>": "kvwatch.db.>", "kv.watch": "kvwatch.>", "kv.watch./db/": "kvwatch.db.>", "kv.watch./db/a.b": "kvwatch.db.a%2Eb",
		"kv.update.db.primary": "kv.put.db.primary",
	} {
		got := follow(t, UnknownOperation(asked), api.KindUnknownOperation)
		if got != want || (ops.Find(got).Name == "" && !strings.HasPrefix(got, api.SubjectWatch)) {
			t.Errorf("%s: %s, want %s", asked, got, want)
		}
	}
	for synonym, name := range synonyms {
		if got := ops.Find(follow(t, UnknownOperation("kv."+synonym), api.KindUnknownOperation)).Name; got != name {
			t.Errorf("%s leads to %q, want %s", synonym, got, name)
		}
	}
}

func TestAdviceOffersTheOtherMeaning(t *testing.T) {
	_, folder := Key(api.SubjectDelete, "/db/")
	for want, err := range map[string]error{
		`{"key":"/db/","prefix":true}`: folder, "kvwatch.db.>": UnknownOperation("kv.watch.db"), api.HeaderIfRevision: UnknownOperation("kv.update.db"),
	} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%v lacks %s", err, want)
		}
	}
}

// Advice changes no error's kind, and accepts nothing else than the encoding does.
func FuzzAdvice(f *testing.F) {
	for _, seed := range []string{"db.primary", "/db/*", "%2F", "~./", "a..b/c"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, tokens string) {
		_, want := subject.Decode(tokens)
		if _, err := Key(api.SubjectGet, tokens); api.KindOf(err) != api.KindOf(want) {
			t.Errorf("as a key: %v, want %v", err, want)
		}
		_, _, want = subject.DecodePrefix(tokens)
		if _, _, err := Prefix(api.SubjectList, tokens); api.KindOf(err) != api.KindOf(want) {
			t.Errorf("as a prefix: %v, want %v", err, want)
		}
		_ = UnknownOperation("kv." + tokens)
	})
}
