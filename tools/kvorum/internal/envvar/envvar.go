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

// Rules say which variable a key sets. Everything that turns keys into an environment uses them.
type Rules struct {
	KeepCase bool
	Allowed  []string // protected variables that keys may set
}

// Name returns the variable name for a key, which is given without its prefix. ASCII letters are converted to upper case, digits
// stay, and every other character becomes an underscore.
func Name(key string) string { return Rules{}.name(key) }

func (r Rules) name(key string) string {
	name := strings.Map(func(c rune) rune {
		if ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') || ('0' <= c && c <= '9') {
			return c
		}
		return '_'
	}, key)
	if r.KeepCase {
		return name
	}
	return strings.ToUpper(name)
}

// Names maps the keys below prefix, which are given without it, to their variable names. It leaves out protected variables that
// are not allowed, and returns their sorted names in skipped. It fails if a key has no valid name, or if two keys have the same
// name.
func (r Rules) Names(prefix string, keys []string) (names map[string]string, skipped []string, err error) {
	names, owners := map[string]string{}, map[string]string{}
	for _, key := range keys {
		name := r.name(key)
		switch other, taken := owners[name]; {
		case name == "" || name[0] <= '9':
			return nil, nil, api.Errorf(api.KindBadKey, "key %q cannot be a variable: the name %q is empty or begins with a digit", prefix+key, name)
		case taken:
			hint := ""
			if cased := (Rules{KeepCase: true}); cased.name(key) != cased.name(other) {
				hint = ": --keep-case tells them apart"
			}
			return nil, nil, api.Errorf(api.KindDuplicateKey, "keys %q and %q both map to the variable %s%s", prefix+other, prefix+key, name, hint)
		case Protected(name) && !slices.Contains(r.Allowed, name):
			skipped = append(skipped, name)
		default:
			names[key] = name
		}
		owners[name] = key
	}
	slices.Sort(skipped)
	return names, skipped, nil
}

// SkipNotice is the warning about protected variables that were left out.
func SkipNotice(skipped []string) string {
	return "ignoring the keys for " + strings.Join(skipped, ", ") + ": --allow-variable NAME lets a key set it"
}

// Protected reports whether a variable decides which code a loader, shell or interpreter
// runs, or configures kvorum itself. Case does not matter: zsh and csh tie path to PATH.
func Protected(name string) bool {
	name = strings.ToUpper(name)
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

// assignments returns NAME=VALUE for the keys that have a name.
func assignments(prefix string, names map[string]string, values map[string][]byte) (env []string, err error) {
	for _, key := range slices.Sorted(maps.Keys(names)) {
		switch variable := names[key] + "=" + string(values[key]); {
		case strings.Contains(variable, "\x00"):
			return nil, api.Errorf(api.KindBadRequest, "the value of %q has a NUL byte, which a variable cannot hold", prefix+key)
		case len(variable) >= maxBytes:
			return nil, api.Errorf(api.KindTooLarge, "the value of %q is too long for a variable: the limit is %d bytes with its name", prefix+key, maxBytes-1)
		default:
			env = append(env, variable)
		}
	}
	return env, nil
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
