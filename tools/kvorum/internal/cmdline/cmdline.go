// Package cmdline splits a command line into flags and arguments as pflag does, but keeps their order. That reveals mistakes in
// scripts which pflag accepts: a missing "--", and shell variables that were empty.
package cmdline

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// Line is a command line.
type Line struct {
	Flags []Flag
	Args  []string
	Dash  int // the number of Args before "--", or -1 without it
}

// Flag is one use of a flag.
type Flag struct {
	Word     string      // the flag as it was typed, without a value after "="
	Known    *pflag.Flag // nil if the flag set does not have it
	Value    string
	HasValue bool
	Separate bool // the value is the next word
	After    int  // the number of Args before the flag
}

// Split splits words. Negative numbers are arguments.
func Split(fs *pflag.FlagSet, words []string) Line {
	l := Line{Dash: -1}
	for i := 0; i < len(words); i++ {
		switch word := words[i]; {
		case word == "--":
			l.Dash, l.Args = len(l.Args), append(l.Args, words[i+1:]...)
			return l
		case len(word) < 2 || word[0] != '-' || strings.IndexByte(".0123456789", word[1]) >= 0:
			l.Args = append(l.Args, word)
		default:
			f := Flag{After: len(l.Args)}
			f.Word, f.Value, f.HasValue = strings.Cut(word, "=")
			f.Known = lookup(fs, f.Word)
			if !f.HasValue && f.Known != nil && f.Known.NoOptDefVal == "" && i+1 < len(words) {
				i++
				f.Value, f.HasValue, f.Separate = words[i], true, true
			}
			l.Flags = append(l.Flags, f)
		}
	}
	return l
}

// lookup returns the flag that a word such as --output or -o names, or nil.
func lookup(fs *pflag.FlagSet, word string) *pflag.Flag {
	if name, long := strings.CutPrefix(word, "--"); long {
		return fs.Lookup(name)
	}
	if len(word) == 2 && word[0] == '-' {
		return fs.ShorthandLookup(word[1:])
	}
	return nil
}

// FlagAfter returns the first flag that follows Args[arg], or "".
func (l Line) FlagAfter(arg int) string {
	for _, f := range l.Flags {
		if f.After > arg {
			return f.Word
		}
	}
	return ""
}

// Has reports whether the line has a flag, by its long name.
func (l Line) Has(name string) bool {
	return slices.ContainsFunc(l.Flags, func(f Flag) bool { return f.Known != nil && f.Known.Name == name })
}

// Warning returns a warning if a flag looks as if its value came from an empty shell variable, and otherwise "". An empty
// variable in quotes gives the flag an empty value. Without quotes, it makes the flag take the next word as its value.
func (f Flag) Warning(fs *pflag.FlagSet) string {
	if f.Known == nil || !f.HasValue {
		return ""
	}
	next, _, _ := strings.Cut(f.Value, "=")
	switch plain := f.Known.Value.Type() == "string"; {
	case f.Separate && (f.Value == "--" || lookup(fs, next) != nil):
		return fmt.Sprintf("%s takes %s as its value: if that is intended, join them with =", f.Word, next)
	case f.Value != "":
		return ""
	case plain && f.Known.DefValue == "":
		return f.Word + " is empty, and is ignored"
	case plain:
		return f.Word + " is empty, and replaces the default"
	}
	return f.Word + " has an empty value"
}
