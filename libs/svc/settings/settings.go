package settings

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/input/flagvalue"
)

// once are the flags that make no sense in a file: they say where it is, or what the
// program does instead of serving.
var once = []string{"config", "print-config", "version", "help", "check"}

// source is where a value is from.
type source struct {
	kind  string // for a reader of all settings
	exact string // for who must change it; empty: the command line
}

// Settings are the values of a program's flags, and where each is from.
type Settings struct {
	program, command *pflag.FlagSet
	file             string            // "" if there is none
	from             map[string]source // by flag; without those that have their default
}

// Kinds of sources, beside a file's path and "" for defaults.
const (
	commandLine = "the command line"
	environment = "the environment"
)

// Read gives command, whose command line is parsed already, the values from the file in
// its flag config and from the environment.
//
// program has the flags of the whole program, and is command itself if that is all the
// program does. Otherwise they share a file and the environment, and command takes what
// it has flags for.
func Read(program, command *pflag.FlagSet) (*Settings, error) {
	s := &Settings{program: program, command: command, from: map[string]source{}}
	var given []setting
	command.Visit(func(f *pflag.Flag) { given = append(given, setting{f.Name, text(f), source{kind: commandLine}}) })
	s.file = text(command.Lookup("config"))
	if !command.Changed("config") {
		name, value := variable(program, "config")
		var err error
		if s.file, err = flagvalue.Normalize(command.Lookup("config"), value); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	if s.file != "" {
		if err := s.readFile(); err != nil {
			return nil, err
		}
	}
	var errs []error
	program.VisitAll(func(f *pflag.Flag) {
		if name, value := variable(program, f.Name); value != "" && !slices.Contains(once, f.Name) {
			errs = append(errs, s.put(setting{f.Name, value, source{environment, name}}))
		}
	})
	for _, g := range given {
		errs = append(errs, s.put(g))
	}
	return s, errors.Join(errs...)
}

// Variable is the name that a flag of a program has in the environment.
func Variable(program *pflag.FlagSet, flag string) string {
	return strings.ToUpper(strings.ReplaceAll(program.Name()+"_"+flag, "-", "_"))
}

// variable is a flag's value in the environment, without white space around it, as in a
// file: manifests in YAML end with a line feed easily.
func variable(program *pflag.FlagSet, flag string) (name, value string) {
	name = Variable(program, flag)
	return name, strings.TrimSpace(os.Getenv(name))
}

func (s *Settings) readFile() error {
	all, err := readFile(s.file)
	if err != nil {
		return err
	}
	seen := map[string]string{}
	for _, v := range all {
		switch at := v.from.exact; {
		case slices.Contains(once, v.name):
			return fmt.Errorf("%s: %s works on the command line only", at, v.name)
		case s.program.Lookup(v.name) == nil:
			return fmt.Errorf("%s: %w", at, s.unknown(v.name))
		case seen[v.name] != "":
			return fmt.Errorf("%s: %s is already set in %s", at, v.name, seen[v.name])
		}
		seen[v.name] = v.from.exact
		if err := s.put(v); err != nil {
			return err
		}
	}
	return nil
}

// put gives a flag a value, in place of the one that it has.
func (s *Settings) put(v setting) error {
	for _, fs := range []*pflag.FlagSet{s.program, s.command} {
		f := fs.Lookup(v.name)
		if f == nil {
			continue
		}
		if err := replace(f, v.value); err != nil {
			return fmt.Errorf("%s: %s: %w", v.from.exact, v.name, err)
		}
	}
	s.from[v.name] = v.from
	return nil
}

func replace(f *pflag.Flag, value string) error {
	if list, ok := f.Value.(pflag.SliceValue); ok { // Set would add to the list
		return list.Replace(strings.FieldsFunc(value, func(r rune) bool { return r == ',' }))
	}
	value, err := flagvalue.Normalize(f, value)
	if err != nil {
		return err
	}
	return f.Value.Set(value)
}

// text is a flag's value, as put takes it.
func text(f *pflag.Flag) string {
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return strings.Join(list.GetSlice(), ",")
	}
	return f.Value.String()
}
