package envvar

import (
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

// EmptyError is the error for a prefix without variables.
type EmptyError struct{ Prefix string }

func (e *EmptyError) Error() string {
	return fmt.Sprintf("there are no variables below %q (--allow-empty accepts that)", e.Prefix)
}

// Environment derives the variables of a program from the keys of prefixes.
type Environment struct {
	Rules
	Prefixes   []string // later ones override earlier ones
	Command    []string // the command line, which counts toward the system's size limit together with the variables
	AllowEmpty bool
	Logf       func(format string, args ...any)
	skipped    []string // the protected variables in the last warning
}

// Of returns the sorted NAME=VALUE pairs for a set of keys. It fails if a key cannot be a variable, if a prefix is empty without
// AllowEmpty, or if the environment is too large for the system.
func (e *Environment) Of(keys keyset.Set) (env []string, err error) {
	var skipped []string
	var empty error
	for _, prefix := range e.Prefixes {
		values := map[string][]byte{}
		for kv := range keys.List(prefix) {
			values[kv.Key[len(prefix):]] = kv.Value
		}
		names, protected, err := e.Names(prefix, slices.Sorted(maps.Keys(values)))
		if err != nil {
			return nil, err
		}
		variables, err := assignments(prefix, names, values)
		if err != nil {
			return nil, err
		}
		if len(variables) == 0 && !e.AllowEmpty && empty == nil {
			empty = &EmptyError{prefix}
		}
		env, skipped = Merge(env, variables), append(skipped, protected...)
	}
	if len(skipped) > 0 && !slices.Equal(skipped, e.skipped) {
		e.Logf("%s", SkipNotice(skipped))
	}
	e.skipped = skipped
	if empty != nil {
		return nil, empty
	}
	slices.Sort(env)
	return env, checkSize(e.Command, Merge(os.Environ(), env))
}
