// Package cmdline splits a command line into flags and arguments as pflag does, but keeps their order. That reveals mistakes in
// scripts which pflag accepts: a missing "--", and shell variables that were empty.
package cmdline

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/input/flagvalue"
)

// Line is a command line.
type Line struct {
	Flags []Flag
	Args  []string
	Dash  int // the number of Args before "--", or -1 without it
}

// Flag is one use of a flag.
type Flag struct {
	Word  string      // the flag as it was typed, without a value after "="
	Known *pflag.Flag // nil if the flag set does not have it
	After int         // the number of Args before the flag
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
			f.Word, _, _ = strings.Cut(word, "=")
			f.Known = flagvalue.Lookup(fs, f.Word)
			if f.Word == word && f.Known != nil && f.Known.NoOptDefVal == "" {
				i++ // the value
			}
			l.Flags = append(l.Flags, f)
		}
	}
	return l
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
