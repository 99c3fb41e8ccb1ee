package cli

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/input"
)

// This file splits a command line into flags and arguments as pflag does, but keeps their order. That reveals mistakes in
// scripts which pflag accepts: a missing "--", and shell variables that were empty.

// commandLine is a command line.
type commandLine struct {
	Flags []givenFlag
	Args  []string
	Dash  int // the number of Args before "--", or -1 without it
}

// givenFlag is one use of a flag.
type givenFlag struct {
	Word  string      // the flag as it was typed, without a value after "="
	Known *pflag.Flag // nil if the flag set does not have it
	After int         // the number of Args before the flag
}

// splitCommandLine splits words. Negative numbers are arguments.
func splitCommandLine(fs *pflag.FlagSet, words []string) commandLine {
	l := commandLine{Dash: -1}
	for i := 0; i < len(words); i++ {
		switch word := words[i]; {
		case word == "--":
			l.Dash, l.Args = len(l.Args), append(l.Args, words[i+1:]...)
			return l
		case len(word) < 2 || word[0] != '-' || strings.IndexByte(".0123456789", word[1]) >= 0:
			l.Args = append(l.Args, word)
		default:
			f := givenFlag{After: len(l.Args)}
			f.Word, _, _ = strings.Cut(word, "=")
			f.Known = input.LookupFlag(fs, f.Word)
			if f.Word == word && f.Known != nil && f.Known.NoOptDefVal == "" {
				i++ // the value
			}
			l.Flags = append(l.Flags, f)
		}
	}
	return l
}

// FlagAfter returns the first flag that follows Args[arg], or "".
func (l commandLine) FlagAfter(arg int) string {
	for _, f := range l.Flags {
		if f.After > arg {
			return f.Word
		}
	}
	return ""
}

// Has reports whether the line has a flag, by its long name.
func (l commandLine) Has(name string) bool {
	return slices.ContainsFunc(l.Flags, func(f givenFlag) bool { return f.Known != nil && f.Known.Name == name })
}
