package svc

import (
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

type values struct {
	name, join, dir string
	routes          []string
	window          int
	interval        time.Duration
	plain           bool
}

func flags(program string) (*pflag.FlagSet, *values) {
	fs, v := pflag.NewFlagSet(program, pflag.ContinueOnError), &values{}
	fs.SortFlags = false
	fs.String("config", "", "")
	fs.Bool("print-config", false, "")
	fs.StringVar(&v.name, "name", "standard", "")
	fs.StringVar(&v.join, "join", "", "")
	fs.StringVar(&v.dir, "data-dir", "", "")
	fs.StringSliceVar(&v.routes, "routes", []string{"standard:1"}, "")
	fs.IntVar(&v.window, "window-bytes", 7, "")
	fs.DurationVar(&v.interval, "scrub-interval", time.Hour, "")
	fs.BoolVar(&v.plain, "allow-plain", false, "")
	return fs, v
}

// read reads the settings of a program that is started so.
func read(t *testing.T, args ...string) (*Settings, *values, error) {
	fs, v := flags("kvorum-sample")
	must.OK(t, fs.Parse(args))
	s, err := ReadSettings(fs, fs)
	return s, v, err
}

// The command line counts before the environment, that before the file, and the file
// before the default; a list is replaced as a whole.
func TestOrder(t *testing.T) {
	path := must.TempFile(t, "kvorum.conf", "name = file\nroutes = file:1, file:2\n")
	t.Setenv("KVORUM_SAMPLE_CONFIG", path)
	for _, c := range []struct{ env, args, name, routes string }{
		{"", "", "file", "file:1, file:2"},
		{"env,env", "", "env,env", "env,env"},
		{" env\n", "", "env", "env"},
		{"\n", "", "file", "file:1, file:2"},
		{"env,env", "--name args --routes args:1 --routes args:2", "args", "args:1,args:2"},
	} {
		t.Setenv("KVORUM_SAMPLE_NAME", c.env)
		t.Setenv("KVORUM_SAMPLE_ROUTES", c.env)
		_, v, err := read(t, strings.Fields(c.args)...)
		if got := strings.Join(v.routes, ","); err != nil || v.name != c.name || got != c.routes {
			t.Errorf("%q %q: %s, %s, %v; want %s, %s", c.env, c.args, v.name, got, err, c.name, c.routes)
		}
	}
}

func TestFile(t *testing.T) {
	const text = "# Größe\r\n\r\n  data-dir=/var/lib/a b=c\r\nallow-plain = true\r\njoin =\r\nscrub-interval = 2h"
	words := utf16.Encode([]rune("\ufeff" + text))
	little, big := make([]byte, 0, 2*len(words)), make([]byte, 0, 2*len(words))
	for _, w := range words {
		little, big = append(little, byte(w), byte(w>>8)), append(big, byte(w>>8), byte(w))
	}
	for form, content := range map[string]string{
		"CRLF": text, "LF": strings.ReplaceAll(text, "\r", ""), "CR": strings.ReplaceAll(text, "\n", ""),
		"UTF-8 with a mark": "\ufeff" + text, "UTF-16LE": string(little), "UTF-16BE": string(big),
	} {
		_, v, err := read(t, "--config", must.TempFile(t, "kvorum.conf", content))
		if want := (values{name: "standard", dir: "/var/lib/a b=c", window: 7, interval: 2 * time.Hour, plain: true}); err != nil ||
			v.dir != want.dir || v.interval != want.interval || !v.plain || v.join != "" || v.window != want.window {
			t.Errorf("%s: %+v, %v", form, v, err)
		}
	}
}

// What is wrong is named with its place, and what may be a secret is not repeated.
func TestFaults(t *testing.T) {
	for content, want := range map[string]string{
		"\ndata_dir = /x":                  ":2: unknown setting data_dir: did you mean data-dir?",
		"--name = x":                       ":1: unknown setting --name: did you mean name?",
		"colour = red":                     ":1: unknown setting colour",
		"name = a\n#\nname = b":            ":3: name is already set in ",
		"window-bytes = many":              ":1: window-bytes: \"many\" is not a size",
		"scrub-interval = 2":               ":1: scrub-interval: must be a duration",
		"allow-plain =":                    ":1: allow-plain: ",
		"version = true":                   ":1: version works on the command line only",
		"config = other":                   ":1: config works",
		`name = "a"`:                       ":1: quotation marks",
		"data-dir = /x # here":             ":1: a comment must be on its own line",
		"s3cretS3cretS3cret":               ":1: want NAME = VALUE",
		"c2VjcmV0IHNlY3JldCBzZWNyZXQgMQ==": ":1: unknown setting",
		"name\x00":                         "save the file as UTF-8",
		strings.Repeat("#", 1<<20+1):       "larger than 1048576 bytes",
	} {
		_, _, err := read(t, "--config", must.TempFile(t, "kvorum.conf", content))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "c2V") || strings.Contains(err.Error(), "s3c") {
			t.Errorf("%.40q: %v; want %q", content, err, want)
		}
	}
	if _, _, err := read(t, "--config", filepath.Join(t.TempDir(), "none")); err == nil {
		t.Error("a file that is missing is nothing")
	}
	t.Setenv("KVORUM_SAMPLE_WINDOW_BYTES", "many")
	if _, _, err := read(t); err == nil || !strings.HasPrefix(err.Error(), "KVORUM_SAMPLE_WINDOW_BYTES: window-bytes: ") {
		t.Errorf("the environment: %v", err)
	}
}

// Kubernetes sets such variables for a service that is called as the program, and what a
// program does once is not for the environment.
func TestForeignVariables(t *testing.T) {
	for _, name := range []string{"PORT", "SERVICE_HOST", "PORT_2379_TCP", "VERSION", "PRINT_CONFIG"} {
		t.Setenv("KVORUM_SAMPLE_"+name, "tcp://10.0.0.1:2379")
	}
	if s, _, err := read(t); err != nil || len(s.from) > 0 {
		t.Errorf("%v, %v", s.from, err)
	}
}

// What is printed can be read, and gives the same settings.
func TestPrint(t *testing.T) {
	t.Setenv("KVORUM_SAMPLE_DATA_DIR", "/var/lib/kvorum@1")
	s, _, err := read(t, "--config", must.TempFile(t, "kvorum.conf", "window-bytes = 9\njoin = nats://root:pass@a:1,root:pass@b:2,c:3"), "--routes", "x:1", "--routes", "y:2")
	must.OK(t, err)
	first := printed(t, s)
	for _, part := range []string{
		"\n# from the command line\nroutes = x:1,y:2\n", "\n# from the environment\ndata-dir = /var/lib/kvorum@1\n",
		"\njoin = nats://a:1,b:2,c:3\n", "\n# defaults\nname = standard\n",
	} {
		if !strings.Contains(first, part) || strings.Contains(first, "pass") {
			t.Errorf("want %q, and no password, in\n%s", part, first)
		}
	}
	path := must.TempFile(t, "kvorum.conf", first)
	t.Setenv("KVORUM_SAMPLE_DATA_DIR", "")
	s, v, err := read(t, "--config", path)
	if err != nil || strings.Join(v.routes, ",") != "x:1,y:2" || v.window != 9 || v.interval != time.Hour {
		t.Fatalf("%+v, %v", v, err)
	}
	second := printed(t, s)
	must.WriteFile(t, path, second)
	if s, _, err = read(t, "--config", path); err != nil || printed(t, s) != second {
		t.Errorf("%v: printed\n%s\nand after it was read\n%s", err, second, printed(t, s))
	}
}

// A value that a file cannot have does not become another one, or another setting.
func TestPrintedValues(t *testing.T) {
	for _, name := range []string{"#1", "a\nwindow-bytes = 1", " a", `"a"`} {
		s, _, err := read(t, "--name", name)
		must.OK(t, err)
		if _, v, err := read(t, "--config", must.TempFile(t, "kvorum.conf", printed(t, s))); err != nil || v.name != "standard" || v.window != 7 {
			t.Errorf("%q: %+v, %v", name, v, err)
		}
	}
}

func printed(t *testing.T, s *Settings) string {
	var b strings.Builder
	must.OK(t, s.Print(&b))
	return b.String()
}

// A command shares the file of its program, also the settings that it does not have.
func TestCommand(t *testing.T) {
	program, _ := flags("kvorum-sample")
	command := pflag.NewFlagSet("kvorum-sample restore", pflag.ContinueOnError)
	command.String("config", must.TempFile(t, "kvorum.conf", "name = file\nwindow-bytes = 9\n"), "")
	name, until := command.String("name", "", ""), command.String("until", "", "")
	t.Setenv("KVORUM_SAMPLE_CONFIG", command.Lookup("config").DefValue)
	if _, err := ReadSettings(program, command); err != nil || *name != "file" || *until != "" {
		t.Errorf("%q, %q, %v", *name, *until, err)
	}
}

func TestExplain(t *testing.T) {
	path := must.TempFile(t, "kvorum.conf", "\nname = x\n")
	t.Setenv("KVORUM_SAMPLE_JOIN", "x")
	s, _, err := read(t, "--config", path, "--data-dir", "/x")
	must.OK(t, err)
	for message, want := range map[string]string{
		"--name x: taken":            "--name x: taken; --name is in " + path + ":2",
		"--join: no, --join --names": "--join: no, --join --names; --join is in KVORUM_SAMPLE_JOIN",
		"--data-dir is full":         "--data-dir is full",
	} {
		if got := s.Explain(message); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	if got := (*Settings)(nil).Explain("--name"); got != "--name" {
		t.Errorf("without settings: %q", got)
	}
}

func TestUnknownVariables(t *testing.T) {
	for _, c := range []struct{ name, value, err string }{
		{"KVORUM_SAMPLE_DATADIR", "a", "did you mean KVORUM_SAMPLE_DATA_DIR?"},
		{"KVORUM_SAMPLE_name", "a", "did you mean KVORUM_SAMPLE_NAME?"},
		{"KVORUM_SAMPLE_EXPORT", "a", "unknown variable KVORUM_SAMPLE_EXPORT: unset it"},
		{"KVORUM_SAMPLE_DATADIR", "", ""},
		{"KVORUM_SAMPLES", "a", ""},
		{"KVORUM_SAMPLE_PORT", "tcp://10.0.0.1:2379", ""},
		{"KVORUM_SAMPLE_PORT_1", "2379", ""},
		{"KVORUM_SAMPLE_PORT_2379_TCP_ADDR", "10.0.0.1", ""},
		{"KVORUM_SAMPLE_SERVICE_HOST", "10.0.0.1", ""},
		{"KVORUM_SAMPLE_EU_1_ETCD_SERVICE_HOST", "10.0.0.1", ""},
		{"KVORUM_SAMPLE_NODES_SERVICE_PORT_NATS_CLIENTS", "4222", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv(c.name, c.value)
			if _, _, err := read(t); (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
				t.Errorf("got %v, want %q", err, c.err)
			}
		})
	}
}
