// Package envvar maps keys to environment variables.
package envvar

import (
	"maps"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
)

// maxBytes bounds NAME=VALUE with its terminator, as Linux does (MAX_ARG_STRLEN).
const maxBytes = 128 << 10

// Name is the variable of a key without its prefix: ASCII letters in upper case, digits, and
// an underscore for every other character.
func Name(key string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case 'a' <= r && r <= 'z':
			return r - 'a' + 'A'
		case 'A' <= r && r <= 'Z', '0' <= r && r <= '9':
			return r
		}
		return '_'
	}, key)
}

// Names maps variables to the keys below prefix, which are given without it. It fails if a
// key has no valid name, or if two keys have the same.
func Names(prefix string, keys []string) (map[string]string, error) {
	names := make(map[string]string, len(keys))
	for _, key := range keys {
		name := Name(key)
		if name == "" || name[0] <= '9' {
			return nil, api.Errorf(api.KindBadKey, "key %q cannot be a variable: the name %q is empty or begins with a digit", prefix+key, name)
		}
		if other, taken := names[name]; taken {
			return nil, api.Errorf(api.KindDuplicateKey, "keys %q and %q both map to the variable %s", prefix+other, prefix+key, name)
		}
		names[name] = key
	}
	return names, nil
}

// Protected reports whether a variable decides which code a loader, shell or interpreter
// runs, or configures kvorum itself.
func Protected(name string) bool {
	for _, prefix := range []string{"LD_", "DYLD_", "BASH_", "KVORUM_"} {
		if strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return slices.Contains([]string{
		"PATH", "HOME", "IFS", "SHELL", "SHELLOPTS", "BASHOPTS", "PS4", "ZDOTDIR", "GCONV_PATH", "GLIBC_TUNABLES",
		"PYTHONPATH", "PYTHONHOME", "PERL5LIB", "PERL5OPT", "PERLLIB", "RUBYLIB", "RUBYOPT", "NODE_OPTIONS", "NODE_PATH",
		"CLASSPATH", "JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS",
	}, name)
}

// Build returns NAME=VALUE for the keys below prefix, which are given without it, sorted by
// name. Protected variables that are not in allowed are left out, and their names returned.
func Build(prefix string, values map[string][]byte, allowed []string) (env, skipped []string, err error) {
	names, err := Names(prefix, slices.Sorted(maps.Keys(values)))
	if err != nil {
		return nil, nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		key := names[name]
		switch variable := name + "=" + string(values[key]); {
		case Protected(name) && !slices.Contains(allowed, name):
			skipped = append(skipped, name)
		case strings.Contains(variable, "\x00"):
			return nil, nil, api.Errorf(api.KindBadRequest, "the value of %q has a NUL byte, which a variable cannot hold", prefix+key)
		case len(variable) >= maxBytes:
			return nil, nil, api.Errorf(api.KindTooLarge, "the value of %q is too long for a variable: the limit is %d bytes with its name", prefix+key, maxBytes-1)
		default:
			env = append(env, variable)
		}
	}
	return env, skipped, nil
}

// Merge returns base with the variables of overrides in place of its own.
func Merge(base, overrides []string) []string {
	overridden := map[string]bool{}
	for _, variable := range overrides {
		name, _, _ := strings.Cut(variable, "=")
		overridden[name] = true
	}
	return append(slices.DeleteFunc(slices.Clone(base), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return overridden[name]
	}), overrides...)
}
