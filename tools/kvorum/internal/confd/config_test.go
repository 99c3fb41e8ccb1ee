package confd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// load makes a new working directory with the files, and loads it.
func load(t *testing.T, c Config, files tree) (*Resources, *strings.Builder, error) {
	t.Helper()
	t.Chdir(t.TempDir())
	for name, content := range files {
		must.OK(t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(content), 0o644)))
	}
	log := new(strings.Builder)
	c.Dir, c.HookTimeout, c.Logf = ".", time.Hour, func(format string, args ...any) { fmt.Fprintf(log, format+"\n", args...) }
	rs, err := Load(c)
	return rs, log, err
}

const minimal = "[template]\nsrc = 't'\ndest = 'out'\n"

func TestInvalidResourcesAreSkipped(t *testing.T) {
	for content, want := range (tree{
		"[template]\nsrc = 't'":                 "needs src and dest",
		"\n[template":                           "line 2",
		minimal:                                 "a.toml has the same dest",
		minimal + "mode = '0999'":               "want an octal number",
		minimal + "uid = 'root'":                "line 4",
		minimal + "check-cmd = 'false'":         "did you mean check_cmd?",
		minimal + "gid = -1":                    "negative",
		minimal + `check_cmd = '{{getv "/a"}}'`: `"getv" not defined`,
	}) {
		rs, log, err := load(t, Config{}, tree{"conf.d/a.toml": minimal, "conf.d/sub/b.toml": content, "conf.d/..data/a.toml": minimal, "conf.d/a.toml.bak": "["})
		if err != nil || len(rs.valid) != 1 || rs.invalid != 1 || !strings.Contains(log.String(), "sub/b.toml is skipped") || !strings.Contains(log.String(), want) {
			t.Errorf("%q: %v, %s", content, err, log)
		}
	}
	for want, files := range map[string]tree{
		"no such file": nil, "no valid": {"conf.d/a.toml": "["},
		"did you mean prefix?": {"confd.toml": "prefx = '/prod'", "conf.d/a.toml": minimal},
		"noop":                 {"confd.toml": "noop = true", "conf.d/a.toml": minimal}, "confd.toml: line 1": {"confd.toml": "interval = -1", "conf.d/a.toml": minimal},
	} {
		if _, _, err := load(t, Config{}, files); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestSettings(t *testing.T) {
	for _, c := range []struct {
		Config
		settings, want string
	}{
		{Config{}, "", "[/own/a /own/b] 10m0s r"},
		{Config{}, "backend = 'etcd'\nprefix = '/'\ninterval = 5\nsync-only = true", "[/a /b] 5s "},
		{Config{}, "watch = true\ninterval = 5", "[/own/a /own/b] 0s r"},
		{Config{Prefix: "flag/", Interval: new(time.Second)}, "prefix = '/x'\nwatch = true", "[/flag/a /flag/b] 1s r"},
	} {
		rs, log, err := load(t, c.Config, tree{"confd.toml": c.settings, "conf.d/a.toml": minimal + "prefix = 'own'\nowner = 'x'\nKeys = ['/a/', 'b']\nreload_cmd = 'r'"})
		must.OK(t, err)
		r := rs.valid[0]
		if got := fmt.Sprint(r.prefixes, " ", *rs.config.Interval, " ", r.file.Reload.Line); got != c.want || log.String() != "a.toml: ignoring template.owner\n" {
			t.Errorf("%q: got %q, want %q; %s", c.settings, got, c.want, log)
		}
	}
}

func TestUpdate(t *testing.T) {
	rs, _, err := load(t, Config{}, tree{
		"conf.d/a.toml": minimal + "keys = ['/a']\nmode = '0604'\ncheck_cmd = '! grep -q bad {{ .src }}'\nreload_cmd = 'cat out >>reloads'",
		"templates/t":   `{{getv "/a" "default"}};`,
	})
	must.OK(t, err)
	const hostile = "$(touch x) {{.src}}"
	for _, step := range []struct {
		revision  int64
		keys      tree
		want, why string
	}{
		{1, nil, "default;", "<nil>"},
		{2, tree{"/a": hostile}, hostile + ";", "<nil>"},
		{3, tree{"/a": "bad"}, hostile + ";", "check_cmd failed"},
		{2, nil, hostile + ";", "the store is new"},
		{9, tree{"/other": ""}, hostile + ";", "the store is new"},
		{10, tree{"/a": hostile}, hostile + ";", "<nil>"},
		{11, nil, "default;", "<nil>"},
	} {
		err := rs.valid[0].update(t.Context(), keysOf(step.revision, step.keys))
		if got, _ := os.ReadFile("out"); string(got) != step.want || !strings.Contains(fmt.Sprint(err), step.why) {
			t.Fatalf("%+v: %q, %v", step, got, err)
		}
	}
	reloads, _ := os.ReadFile("reloads")
	names, _ := filepath.Glob("*")
	if info, _ := os.Stat("out"); info.Mode() != 0o604 || string(reloads) != "default;"+hostile+";default;" || len(names) != 4 {
		t.Errorf("mode %v, reloads %q, files %q", info.Mode(), reloads, names)
	}
}

func TestVisibleKeys(t *testing.T) {
	keys := tree{"/app": "0", "/app/a": "1", "/app//a": "shadowed", "/app//b": "2", "/app/./c/": "3", "/app/../d": "4", "/apple": "5"}
	for entries, want := range (tree{
		"'/app'":           "[0 5] [1 2 3] 2 false, with a notice",
		"'/app/'":          "[0] [1 2 3] 2 false",
		"'/app', '/apple'": "[0 5] [1 2 3] 2 false",
		"'/'":              "[0 5] [1 2 3] 2 false",
	}) {
		rs, log, err := load(t, Config{}, tree{
			"conf.d/a.toml": minimal + "keys = [" + entries + "]",
			"templates/t":   `{{getvs "/*"}} {{getvs "/app/*"}} {{getv "/app//b"}} {{exists "/d"}}`,
		})
		must.OK(t, err)
		got := string(must.In(t).Get(rs.valid[0].render(t.Context(), keysOf(2, keys))))
		if strings.Contains(log.String(), `also selects "/apple"`) {
			got += ", with a notice"
		}
		if got != want {
			t.Errorf("keys = [%s]: got %q, want %q", entries, got, want)
		}
	}
}

func TestScanKeepsUnchangedResources(t *testing.T) {
	rs, log, err := load(t, Config{}, tree{"conf.d/a.toml": minimal + "uid = 7", "conf.d/b.toml": "["})
	must.OK(t, err)
	first := rs.valid[0]
	must.OK(t, rs.scan())
	if rs.valid[0] != first || strings.Count(log.String(), "is skipped") != 1 {
		t.Errorf("an unchanged directory restarts its resource, or is reported again: %s", log)
	}
	must.OK(t, os.Rename("conf.d", "away"))
	if err := rs.scan(); err == nil || len(rs.valid) != 1 {
		t.Errorf("without conf.d: %v, %d resources", err, len(rs.valid))
	}
}
