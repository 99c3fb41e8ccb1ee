package svc

import (
	"errors"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/internal/input"
)

// setting is a value for a flag.
type setting struct {
	name, value string
	from        settingSource
}

// readSettingsFile parses the settings of a file. It does not check their names.
func readSettingsFile(path string) ([]setting, error) {
	text, err := input.ReadTextFile(path)
	if err != nil {
		return nil, fmt.Errorf("--config: %w", err)
	}
	var all []setting
	lines := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text))
	for i, line := range strings.Split(lines, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		from := settingSource{kind: path, exact: fmt.Sprintf("%s:%d", path, i+1)}
		name, value, ok := strings.Cut(line, "=")
		if !ok {
			return nil, fmt.Errorf("%s: want NAME = VALUE", from.exact)
		}
		s := setting{strings.TrimSpace(name), strings.TrimSpace(value), from}
		if err := checkSettingText(s.value); err != nil {
			return nil, fmt.Errorf("%s: %w", from.exact, err)
		}
		all = append(all, s)
	}
	return all, nil
}

// checkSettingText refuses a value that cannot be written in a settings file, or that other configuration formats would read
// differently, such as one in quotation marks.
func checkSettingText(v string) error {
	switch {
	case strings.TrimSpace(v) != v || strings.ContainsAny(v, "\r\n\x00"):
		return errors.New("the value has more than one line, or leading or trailing white space")
	case len(v) > 1 && strings.ContainsRune(`"'`, rune(v[0])) && v[0] == v[len(v)-1]:
		return errors.New("quotation marks would be part of the value: remove them")
	case strings.HasPrefix(v, "#") || strings.Contains(v, " #") || strings.Contains(v, "\t#"):
		return errors.New("a comment must be on its own line")
	}
	return nil
}
