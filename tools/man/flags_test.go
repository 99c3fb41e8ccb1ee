package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// made matches variables that Kubernetes makes for services, after the name of the service:
// KVORUM_NODE_METRICS_PORT is that of a service called kvorum-node-metrics.
var made = regexp.MustCompile(`_(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT(_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?)$`)

func TestNoFlagIsAVariableOfKubernetes(t *testing.T) {
	for name, is := range map[string]bool{
		"KVORUM_ETCD_PORT": true, "KVORUM_ETCD_SERVICE_PORT_CLIENTS": true, "KVORUM_NODE_PEER_PORT_7000_TCP_ADDR": true, "KVORUM_NODE_PORTS": false,
	} {
		if made.MatchString(name) != is {
			t.Errorf("%s: %v", name, !is)
		}
	}
	seen := map[string]string{}
	for _, s := range services {
		fs := svc.FlagsOf(s.main)
		fs.VisitAll(func(f *pflag.Flag) {
			variable := svc.SettingVariable(fs, f.Name)
			if made.MatchString(variable) || seen[variable] != "" {
				t.Errorf("--%s of %s: %s has another meaning already: choose another name", f.Name, s.name, variable)
			}
			seen[variable] = s.name
		})
	}
}

// Every flag of every service can be in a file, in the form in which it is printed.
func TestPrintedSettingsAreAFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "settings")
	printed := func(s service, file string) string {
		fs := svc.FlagsOf(s.main)
		must.OK(t, fs.Set("config", file))
		all, err := svc.ReadSettings(fs, fs)
		if err != nil {
			t.Fatalf("%s: %v", s.name, err)
		}
		var b strings.Builder
		must.OK(t, all.Print(&b))
		must.WriteFile(t, path, []byte(b.String()))
		return b.String()
	}
	for _, s := range services {
		defaults := printed(s, "")
		again := printed(s, path)
		if want := strings.Replace(defaults, "# defaults", "# from "+path, 1); again != want {
			t.Errorf("%s: printed\n%s\nafter it was read, want\n%s", s.name, again, want)
		}
	}
}
