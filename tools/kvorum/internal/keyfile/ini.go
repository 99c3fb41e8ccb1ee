package keyfile

import (
	"regexp"
	"strings"

	"gopkg.in/ini.v1"
)

var (
	iniSection = regexp.MustCompile(`^\s*\[\s*(.+?)\s*\]\s*([;#].*)?$`)
	// iniColon matches an entry whose name ends at a colon. Samba has colons in names that end at =.
	iniColon = regexp.MustCompile(`^[^=\s]+:\s|^[^=]*$`)
	// iniBareComment matches a name without a value, and a comment, which may contain a delimiter.
	iniBareComment = regexp.MustCompile(`^([^\s=:]+)\s+[;#].*`)
	// iniTabComment matches up to a comment after a tab. The library finds only those after a space.
	iniTabComment = regexp.MustCompile(`^((?:[^"']|"[^"]*"|'[^']*')*?)\t([;#])`)
)

const (
	iniValueNotice    = "INI dialects read quotes, comments and backslashes differently, so check"
	iniIndentNotice   = "indented lines continue the value, as in Python"
	iniPythonNotice   = "Python would end a name at its colon, and continue an indented entry on deeper lines, so check"
	iniBareNotice     = "a name without a value is stored as true"
	iniRepeatedNotice = "defined more than once, so the values are stored as a list"
)

// iniValues are those of one key, and the line of the first.
type iniValues struct {
	line   int
	values []string
}

// parseINI reads sections as folders.
//
// The library gets one entry at a time. It reports no lines, merges the section DEFAULT with the entries before the
// first section, and cannot read both indented entries, as in smb.conf, and indented values, as in setup.cfg.
func (p *parser) parseINI() error {
	found := map[string]iniValues{}
	var keys, sections []string
	filled := map[string]bool{} // by section
	dir, lines := "", strings.Split(p.unixLines(), "\n")
	for i := 0; i < len(lines); i++ {
		text := strings.TrimSpace(lines[i])
		switch section := iniSection.FindStringSubmatch(text); {
		case text == "" || isINIComment(text):
		case strings.HasPrefix(text, "!include"):
			p.note("other files are not included", text)
		case section != nil:
			dir = p.key("", section[1]) + "/"
			sections = append(sections, dir)
		default:
			name, value, n := p.iniEntry(lines[i:])
			if name == "" {
				return p.errorf(i+1, "want [SECTION] or NAME = VALUE")
			}
			key := p.key(dir, name)
			v, repeated := found[key]
			if !repeated {
				v.line, keys = i+1, append(keys, key)
				if err := p.checkMap(v.line, key, 1); err != nil { // each key has a copy of its section's name
					return err
				}
			}
			found[key], filled[dir] = iniValues{v.line, append(v.values, value)}, true
			i += n - 1
		}
	}
	for _, dir := range sections {
		if !filled[dir] {
			p.note(absentNotice, strings.TrimSuffix(dir, "/"))
		}
	}
	for _, key := range keys {
		v := found[key]
		value := v.values[0]
		if len(v.values) > 1 {
			p.note(iniRepeatedNotice, key)
			value = marshalJSON(v.values)
		}
		if err := p.add(v.line, key, []byte(value)); err != nil {
			return err
		}
	}
	return nil
}

func isINIComment(trimmed string) bool {
	return strings.HasPrefix(trimmed, "#") || strings.HasPrefix(trimmed, ";")
}

func isIndented(line string) bool {
	return strings.HasPrefix(line, " ") || strings.HasPrefix(line, "\t")
}

// indentation returns the width of the white space before an entry, and 0 for a line without one.
func indentation(line string) int {
	text := strings.TrimLeft(line, " \t")
	if text == "" || isINIComment(text) {
		return 0
	}
	return len(line) - len(text)
}

// iniEntry reads the entry that begins at the first line, and returns the number of its lines. name is empty if it is invalid.
func (p *parser) iniEntry(lines []string) (name, value string, n int) {
	text, n := continuedLine(lines)
	text = iniBareComment.ReplaceAllString(text, "$1")
	options := ini.LoadOptions{KeyValueDelimiters: "=", AllowBooleanKeys: true, SpaceBeforeInlineComment: true, IgnoreContinuation: true}
	if iniColon.MatchString(text) {
		options.KeyValueDelimiters = ":"
	}
	file, err := ini.LoadSources(options, []byte(iniTabComment.ReplaceAllString(text, "$1 $2")))
	if err != nil || len(file.Section("").Keys()) != 1 {
		return "", "", n
	}
	entry := file.Section("").Keys()[0]
	name, value = entry.Name(), entry.Value()
	before, written, assigned := strings.Cut(text, options.KeyValueDelimiters)
	if strings.TrimSpace(before) == "-" { // the library numbers these
		name = "-"
	}
	switch {
	case !assigned && strings.ContainsAny(name, " \t"):
		return "", "", n
	case !assigned:
		p.note(iniBareNotice, name)
		return name, value, n
	case n > 1, value != strings.TrimSpace(written), isINIComment(value), strings.HasSuffix(value, `\`):
		p.note(iniValueNotice, name)
	}
	deeper := isIndented(lines[0]) && n < len(lines) && indentation(lines[n]) > indentation(lines[0])
	if deeper || strings.Contains(name, ":") {
		p.note(iniPythonNotice, name)
	}
	if more, count := indentedLines(lines[0], lines[n:]); count > 0 {
		p.note(iniIndentNotice, name)
		value, n = value+more, n+count
	}
	return name, value, n
}

// continuedLine joins lines that end with a backslash. That of a Windows path does not count: white space must
// precede the backslash, or begin the next line.
func continuedLine(lines []string) (text string, n int) {
	var out strings.Builder
	for ; ; n++ {
		line := strings.TrimSpace(lines[n])
		part, marked := strings.CutSuffix(line, `\`)
		if !marked || n+1 == len(lines) || (!strings.HasSuffix(part, " ") && !isIndented(lines[n+1])) {
			return out.String() + line, n + 1
		}
		out.WriteString(part)
	}
}

// indentedLines returns what the next lines add to the value of an entry that is not indented itself, and their number.
func indentedLines(entry string, next []string) (text string, n int) {
	var out strings.Builder
	for i := 0; i < len(next) && !isIndented(entry); i++ {
		line := strings.TrimSpace(next[i])
		if isINIComment(line) {
			continue
		}
		if line != "" && !isIndented(next[i]) {
			break
		}
		out.WriteString("\n" + line)
		if line != "" {
			n = i + 1
		}
	}
	return strings.TrimRight(out.String(), "\n"), n
}
