package render

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

func run(text string) (string, error) {
	var kvs []client.KeyValue
	for key, value := range map[string]string{
		"/app/services/web/port": "80", "/app/services/db/port": "5432", "/app/services/db/user": "u", "/app/services/note": "n",
		"/app/hosts": "a,b", "/app/empty": "", "/app/certs/*/pem": "any", "/app/certs/x/pem": "x", "/common/zone": "eu",
		"/app/large": strings.Repeat("x", 10_000),
	} {
		kvs = append(kvs, client.KeyValue{Key: key, Value: []byte(value)})
	}
	t, err := Parse("t", text, Scope{Base: "/app/", Prefixes: []string{"/app/", "/common/"}})
	if err != nil {
		return "", err
	}
	out, err := t.Render(keyset.New(2, kvs))
	return string(out), err
}

func TestFunctions(t *testing.T) {
	t.Setenv("RENDER_TEST", "set")
	for text, want := range map[string]string{
		`{{dirs "services" | join ","}} {{dirs "/app/services/"}} {{dirs "none"}}`:               "db,web [db web] []",
		`{{range match "services/*/port"}}{{dir .Key}}:{{base .Key}}={{.Value}} {{end}}`:         "db:port=5432 web:port=80 ",
		`{{match "services/*"}} {{match "h*"}} {{match "/common/*"}} {{match "none/*"}}`:         "[{note n}] [{hosts a,b}] [{zone eu}] []",
		`{{list "certs/*"}} {{list "certs/*.example.com"}}`:                                      "[{pem any}] []",
		`{{get "hosts" | split "," | join " "}} {{get "empty" | split "," | len}}`:               "a b 0",
		`{{json "[1.10, \"a\", true]" | join "-"}}`:                                              "1.10-a-true",
		`{{get "hosts" | replace "," ";" | upper}} {{lower "A"}} {{get "hosts" | contains ","}}`: "A;B a true",
		`{{exists "empty"}} {{exists "services"}} {{get "/common/zone"}}`:                        "true false eu",
		`{{env "RENDER_TEST"}} {{env "RENDER_UNSET" | default "d"}}`:                             "set d",
	} {
		if got, err := run(text); got != want || err != nil {
			t.Errorf("%s: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestErrors(t *testing.T) {
	for text, want := range map[string]string{
		`{{list "services/*"}}`:                                 `write match "services/*"`,
		`{{dirs "services/*/x"}}`:                               "write match",
		`{{match "/*/zone"}}`:                                   "not below the prefix",
		`{{exists "/other/a"}}`:                                 "not below the prefix",
		`{{match "["}}`:                                         "syntax error in pattern",
		`{{json "[null]" | join ","}}`:                          "element 0",
		`{{list "services" | join ","}}`:                        "want the result of split",
		`{{get "large" | replace "x" (get "large") | len}}`:     "more than",
		`{{get "large" | split "" | join (get "large") | len}}`: "more than",
	} {
		if _, err := run(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestNumbersFromJSON(t *testing.T) {
	const values = "{{$b := json `" + `{"zero": 0, "point": 0.0, "low": 900, "high": 1000, "half": 0.50, "id": 9007199254740993, "on": true, "none": null}` + "`}}"
	for text, want := range map[string]string{
		`{{if $b.zero}}a{{end}}{{with $b.point}}b{{end}}{{if $b.half}}c{{end}} {{not $b.zero}} {{or $b.point 5}} {{and $b.low $b.zero}}`:         "c true 5 0",
		`{{lt $b.low $b.high}} {{le $b.low 900}} {{gt $b.half $b.zero}} {{ge $b.half 1}} {{lt "10" "9"}} {{gt (len "ab") $b.half}}`:              "true true true false true true",
		`{{eq $b.zero $b.point}} {{eq $b.half 1 0.5}} {{ne $b.id 9007199254740992}} {{eq $b.on true}} {{eq $b.zero $b.none}} {{eq "a" "b" "c"}}`: "true true true true false false",
		`{{printf "%05d %.1f %.1f %x %d %s %v" $b.low $b.half $b.low $b.high $b.zero $b.half $b.point}}`:                                         "00900 0.5 900.0 3e8 0 0.50 0.0",
		`{{$b.point}} {{$b.half}} {{$b.id}} {{$b.zero | default 1}} {{json "[0.0, 1.10]" | toJSON}} {{json "[0, 1]" | join ","}}`:                "0.0 0.50 9007199254740993 0 [0.0,1.10] 0,1",
		`{{printf "%s%%!" "100%!"}} {{printf "%s!" "100%"}} {{printf "%s" "%!d(x)"}}`:                                                            "100%!%! 100%! %!d(x)",
		`{{eq $b.low "900"}} {{eq "0" $b.zero}} {{eq $b.half "0.5"}} {{ne $b.low ""}} {{eq $b.low "auto" "900"}}`:                                "true true false true true",
		`{{lt $b.low "1000"}} {{gt "1" $b.zero}} {{ge $b.half "0.5"}}`:                                                                           "true true true",
		`{{gt $b.low.Int64 10}} {{$b.zero.Int64}} {{$b.half.Float64}} {{$b.point.Float64}} {{upper $b.half.String}} {{$b.point.String}}`:         "true 0 0.5 0 0.50 0.0",
		`{{print $b.zero $b.zero $b.low}} {{print 1 2}}`:                                                                                         "00900 1 2",
	} {
		if got, err := run(values + text); got != want || err != nil {
			t.Errorf("%s: got %q, %v; want %q", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		`{{lt $b.low "many"}}`:                     "want two numbers or two texts",
		`{{eq 900 "900"}}`:                         "want two numbers or two texts",
		`{{eq $b $b}}`:                             "want two numbers or two texts",
		`{{printf "%d" $b.half}}`:                  "does not fit",
		`{{printf "%d" (get "services/db/port")}}`: "does not fit",
	} {
		if _, err := run(values + text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestFinalLineBreakGoesIntoNoArbitraryFile(t *testing.T) {
	keys := keyset.New(2, []client.KeyValue{{Key: "/a", Value: []byte("1")}, {Key: "/b", Value: []byte("2")}})
	for text, want := range map[string]string{
		"{{range list \"\"}}{{file .Key}}{{.Value}}{{end}}\n":                   `[{"a" "1"} {"b" "2"}]`,
		"{{range list \"\"}}{{.Key | file}}\r\n{{.Value}}\r\n{{end}}\r\n":       `[{"a" "1\r\n"} {"b" "2\r\n"}]`,
		"{{file \"all\"}}{{range list \"\"}}{{.Value}}{{end}}\n":                `[{"all" "12\n"}]`,
		"{{range list \"\"}}{{file .Key}}{{.Value}}{{end}}{{file \"c\"}}3\n":    `[{"a" "1"} {"b" "2"} {"c" "3\n"}]`,
		"{{range list \"\"}}{{if true}}{{file .Key}}{{.Value}}{{end}}{{end}}\n": `[{"a" "1"} {"b" "2"}]`,
	} {
		template := must.In(t).Get(Parse("t", text, Scope{Base: "/", Prefixes: []string{"/"}}))
		must.Equal(t, fmt.Sprintf("%q", must.In(t).Get(template.RenderFiles(keys))), want)
	}
}
