package confd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

type tree = map[string]string

func keysOf(revision int64, keys tree) keyset.Set {
	var kvs []client.KeyValue
	for key, value := range keys {
		kvs = append(kvs, client.KeyValue{Key: key, Value: []byte(value)})
	}
	return keyset.New(revision, kvs)
}

func run(t *testing.T, text string) (string, error) {
	t.Helper()
	r := &resource{source: filepath.Join(t.TempDir(), "t"), root: "/p", prefixes: []string{"/p"}, definition: definition{Keys: []string{"/"}}}
	must.OK(t, os.WriteFile(r.source, []byte(text), 0o600))
	out, err := r.render(t.Context(), keysOf(2, tree{
		"/p/app/a": "z", "/p/app/bb": "y", "/p/app/d": "w", "/p/app/d/x": "3", "/p/app/d/y/z": "2", "/p/app/d-e/q": "1",
		"/p/empty": "", "/p/json": `{"n": 1000000, "l": [{"k": "v"}]}`, "/p/folder/": "", "/p/folder/a": "1", "/p/x/../secret": "forged", "/pp": "outside",
	}))
	return string(out), err
}

func TestFunctions(t *testing.T) {
	t.Setenv("CONFD_SET", "v")
	t.Setenv("CONFD_EMPTY", "")
	for text, want := range (tree{
		`{{ls "/app"}} {{lsdir "/app/"}} {{ls "/app/d"}} {{ls "/app/a"}} {{ls "/ap"}} {{ls "app"}} {{ls ""}}`: "[a bb d d-e] [d d-e] [d x y] [a] [] [] []",
		`{{ls "/"}} {{gets "/folder/*"}}`:                                                                                   "[app empty folder json x] [{/folder/a 1}]",
		`{{gets "/app/*"}} {{getvs "/app/*"}} {{gets "/none/*"}}`:                                                           "[{/app/a z} {/app/bb y} {/app/d w}] [w y z] []",
		`{{with get "/app/a"}}{{.Key}} {{.Value}}{{end}} {{getv "/none" "d"}} <{{getv "/empty" "d"}}>`:                      "/app/a z d <>",
		`{{exists "/empty"}} {{exists "/app"}} {{exists "/secret"}} {{exists "p"}} {{exists "/p"}}`:                         "true false false false false",
		`{{$j := json (getv "/json")}}{{$j.n}} {{$j.none}} {{(index $j.l 0).k}} {{jsonArray "[1, \"a\"]"}}`:                 "1e+06 <no value> v [1 a]",
		`{{getenv "CONFD_SET" "d"}} {{getenv "CONFD_EMPTY" "d"}} <{{getenv "CONFD_EMPTY"}}>`:                                "v d <>",
		`{{join (split "a:b" ":") ","}} {{replace "a-b-c" "-" "_" 1}} {{replace "a-b-c" "-" "" -1}} {{len (split "" ",")}}`: "a,b a_b-c abc 1",
		`{{base "/a/b"}} {{dir "/a/b"}} {{toUpper "a"}} {{toLower "A"}} {{contains "abc" "b"}} {{trimSuffix "abc" "c"}}`:    "b /a A a true ab",
		`{{base64Encode "Value"}} {{base64Decode "VmFsdWU="}} {{parseBool "T"}} {{index (map "a" 1 "b" 2) "b"}}`:            "VmFsdWU= Value true 2",
		`{{seq 1 (atoi "3")}} {{seq 3 1}} {{add 7 2}} {{sub 7 2}} {{mul 7 2}} {{div 7 2}} {{mod 7 2}}`:                      "[1 2 3] [] 9 5 14 3 1",
		`{{reverse (sortByLength (split "bb,a,ccc" ","))}} {{reverse (gets "/app/?")}}`:                                     "[ccc bb a] [{/app/a z} {/app/d w}]",
		`{{range reverse (sortKVByLength (gets "/app/*"))}}{{.Value}}{{end}}`:                                               "ywz",
		`{{fileExists "functions.go"}} {{fileExists "none"}} {{gt datetime.Year 2000}}`:                                     "true false true",
	}) {
		if got, err := run(t, text); got != want || err != nil {
			t.Errorf("%s: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestFunctionErrors(t *testing.T) {
	for text, want := range (tree{
		`{{getv "/none"}}`:     `"/none" does not exist`,
		`{{get "/none"}}`:      `"/none" does not exist`,
		`{{getvs "["}}`:        "syntax error in pattern",
		`{{json "[1]"}}`:       "cannot unmarshal",
		`{{base64Decode "!"}}`: "illegal base64",
		`{{map "a"}}`:          "want pairs",
		`{{map 1 2}}`:          "want pairs",
		`{{div 1 0}}`:          "divide by zero",
		`{{seq 0 1000000}}`:    "at most",
		`{{seq -9223372036854775808 9223372036854775807}}`: "at most",
		`{{cgetv "/a"}}`: `"cgetv" not defined`,
	}) {
		if _, err := run(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
