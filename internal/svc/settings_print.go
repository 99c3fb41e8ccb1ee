package svc

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// Print writes all settings in the format of a settings file, grouped by their source. It prints no secrets: flags have only the
// paths of secret files, and credentials in URLs are left out.
func (s *Settings) Print(w io.Writer) error {
	lines := map[string]string{}
	s.program.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && !slices.Contains(commandLineOnly, f.Name) {
			lines[s.from[f.Name].kind] += settingLine(f)
		}
	})
	var b strings.Builder
	fmt.Fprintf(&b, "# All settings of %s, as a file for --config\n", s.program.Name())
	for _, kind := range slices.Compact([]string{fromCommandLine, fromEnvironment, s.file, ""}) {
		if title := "from " + kind; lines[kind] != "" {
			if kind == "" {
				title = "defaults"
			}
			fmt.Fprintf(&b, "\n# %s\n%s", title, lines[kind])
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// addressSettings are the flags that name NATS servers. Their values can have credentials without a preceding scheme.
var addressSettings = []string{"join", "nats", "routes"}

func withoutLogin(f *pflag.Flag) string {
	if slices.Contains(addressSettings, f.Name) {
		return RedactURLs(flagText(f))
	}
	return RedactText(flagText(f))
}

func settingLine(f *pflag.Flag) string {
	value, comment := withoutLogin(f), ""
	if err := checkSettingText(value); err != nil {
		return fmt.Sprintf("# %s = %q cannot be in a file: %v\n", f.Name, value, err)
	}
	if value != flagText(f) {
		comment = "# the login is left out here:\n"
	}
	return comment + strings.TrimSpace(f.Name+" = "+value) + "\n"
}
