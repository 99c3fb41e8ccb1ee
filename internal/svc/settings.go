package svc

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/input"
)

// commandLineOnly are the flags that work only on the command line. They name the settings file, or make the program do something
// other than serve.
var commandLineOnly = []string{"config", "print-config", "version", "help", "check"}

// settingSource says where a value was set.
type settingSource struct {
	kind  string // the heading under which Print lists the value
	exact string // the file and line, or the variable; empty for the command line
}

// Settings are the values of a program's flags, and the source of each value.
type Settings struct {
	program, command *pflag.FlagSet
	file             string                   // "" if there is none
	from             map[string]settingSource // by flag name; flags with their default have no entry
}

// The kinds of sources. The other kinds are a file's path, and "" for defaults.
const (
	fromCommandLine = "the command line"
	fromEnvironment = "the environment"
)

// ReadSettings sets the flags of command, whose command line has been parsed, from the file that its flag --config names and from the
// environment.
//
// program has the flags of the whole program. For a program without subcommands, it is the same as command. Otherwise both share
// the file and the environment, and command takes only the settings for which it has flags.
func ReadSettings(program, command *pflag.FlagSet) (*Settings, error) {
	if err := checkEnvironment(program); err != nil {
		return nil, err
	}
	s := &Settings{program: program, command: command, from: map[string]settingSource{}}
	var given []setting
	command.Visit(func(f *pflag.Flag) {
		given = append(given, setting{f.Name, flagText(f), settingSource{kind: fromCommandLine}})
	})
	s.file = flagText(command.Lookup("config"))
	if !command.Changed("config") {
		name, value := variableValue(program, "config")
		var err error
		if s.file, err = input.NormalizeFlag(command.Lookup("config"), value); err != nil {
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
		if name, value := variableValue(program, f.Name); value != "" && !slices.Contains(commandLineOnly, f.Name) {
			errs = append(errs, s.put(setting{f.Name, value, settingSource{fromEnvironment, name}}))
		}
	})
	for _, g := range given {
		errs = append(errs, s.put(g))
	}
	return s, errors.Join(errs...)
}

// SettingVariable returns the name of the environment variable for a program's flag.
func SettingVariable(program *pflag.FlagSet, flag string) string {
	return strings.ToUpper(strings.ReplaceAll(program.Name()+"_"+flag, "-", "_"))
}

// variableValue returns the name and the value of a flag's environment variable. It trims white space, as for a file, because values
// in YAML manifests often end with a line feed.
func variableValue(program *pflag.FlagSet, flag string) (name, value string) {
	name = SettingVariable(program, flag)
	return name, strings.TrimSpace(os.Getenv(name))
}

func (s *Settings) readFile() error {
	all, err := readSettingsFile(s.file)
	if err != nil {
		return err
	}
	seen := map[string]string{}
	for _, v := range all {
		switch at := v.from.exact; {
		case slices.Contains(commandLineOnly, v.name):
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

// put replaces the value of a flag.
func (s *Settings) put(v setting) error {
	for _, fs := range []*pflag.FlagSet{s.program, s.command} {
		f := fs.Lookup(v.name)
		if f == nil {
			continue
		}
		if err := replaceFlagValue(f, v.value); err != nil {
			return fmt.Errorf("%s: %s: %w", v.from.exact, v.name, err)
		}
	}
	s.from[v.name] = v.from
	return nil
}

func replaceFlagValue(f *pflag.Flag, value string) error {
	if list, ok := f.Value.(pflag.SliceValue); ok { // Set would add to the list
		return list.Replace(strings.FieldsFunc(value, func(r rune) bool { return r == ',' }))
	}
	value, err := input.NormalizeFlag(f, value)
	if err != nil {
		return err
	}
	return f.Value.Set(value)
}

// flagText returns a flag's value in the form that put accepts.
func flagText(f *pflag.Flag) string {
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return strings.Join(list.GetSlice(), ",")
	}
	return f.Value.String()
}
