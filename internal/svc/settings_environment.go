package svc

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/input"
)

// addressVariable matches the variables that Kubernetes sets for a Service of any name, such as KVORUM_ETCD_SERVICE_HOST and
// KVORUM_ETCD_PORT_2379_TCP, and the ports of the Compose file, such as KVORUM_ETCD_PORT_1.
var addressVariable = regexp.MustCompile(`_(SERVICE_HOST|PORT)(_|$)`)

// CheckVariables fails if a variable that begins with prefix has a value and is not among the known ones. Such a variable is
// probably misspelt, so the program would run without the setting.
func CheckVariables(prefix string, known []string) error {
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		if !strings.HasPrefix(name, prefix) || strings.TrimSpace(value) == "" || slices.Contains(known, name) || addressVariable.MatchString(name) {
			continue
		}
		meant := map[string]string{} // without the prefixes, which would make all names seem alike
		for _, k := range known {
			meant[strings.TrimPrefix(strings.TrimPrefix(k, prefix), projectPrefix)] = k
		}
		if near := input.NearestName(strings.ToUpper(name[len(prefix):]), slices.Sorted(maps.Keys(meant))); near != "" {
			return fmt.Errorf("unknown variable %s: did you mean %s?", name, meant[near])
		}
		return fmt.Errorf("unknown variable %s: unset it, or give it a name that does not begin with %s", name, prefix)
	}
	return nil
}

const projectPrefix = "KVORUM_"

// checkEnvironment applies CheckVariables to the variables of a program. It skips development tools, whose prefixes, such as
// MAN_, also belong to other programs.
func checkEnvironment(program *pflag.FlagSet) error {
	prefix := SettingVariable(program, "")
	if !strings.HasPrefix(prefix, projectPrefix) {
		return nil
	}
	var known []string
	for _, flag := range commandLineOnly { // ignored: KVORUM_NODE_VERSION may describe an image
		known = append(known, SettingVariable(program, flag))
	}
	program.VisitAll(func(f *pflag.Flag) { known = append(known, SettingVariable(program, f.Name)) })
	return CheckVariables(prefix, known)
}
