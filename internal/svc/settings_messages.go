package svc

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/input"
)

// settingName matches text that looks like a setting's name. Other text may be part of a secret, and is never quoted.
var settingName = regexp.MustCompile(`^[a-z]+([-_][a-z]+)*$`)

func (s *Settings) unknown(name string) error {
	var names []string
	s.program.VisitAll(func(f *pflag.Flag) {
		if !slices.Contains(commandLineOnly, f.Name) {
			names = append(names, f.Name)
		}
	})
	plain := strings.TrimLeft(strings.ReplaceAll(strings.ToLower(name), "_", "-"), "-")
	if near := input.NearestName(plain, names); near != "" {
		return fmt.Errorf("unknown setting %s: did you mean %s?", name, near)
	}
	if settingName.MatchString(name) {
		return fmt.Errorf("unknown setting %s", name)
	}
	return errors.New("unknown setting")
}

var flagInText = regexp.MustCompile(`--[a-z]+(-[a-z]+)*`)

// Explain extends an error message that mentions flags. For each flag that was set in the file or the environment, it appends
// where, so that the user knows what to change.
func (s *Settings) Explain(message string) string {
	if s == nil {
		return message
	}
	var places []string
	for _, flag := range flagInText.FindAllString(message, -1) {
		if at := s.from[flag[2:]].exact; at != "" && !slices.Contains(places, flag+" is in "+at) {
			places = append(places, flag+" is in "+at)
		}
	}
	if len(places) == 0 {
		return message
	}
	return message + "; " + strings.Join(places, ", ")
}
