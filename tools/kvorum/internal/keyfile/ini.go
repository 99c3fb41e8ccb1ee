package keyfile

import (
	"fmt"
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
	// iniMarker matches a ; or # that some INI dialect takes for the beginning of a comment. git and PHP need no space before
	// that character. But a ; or # inside a word, as in a URL, is too common to deserve a notice, and is not matched.
	iniMarker = regexp.MustCompile(`(^|\s)[;#]|[;#]\s|^("[^"]*"|'[^']*')[;#]`)
)

// Each of these notices lists every line to which it applies, because any of those lines may have lost something.
const (
	iniCommentNotice   = "text from a ; or # on is removed as a comment"
	iniKeptNotice      = "a ; or # is kept in the value, although some dialects begin a comment there"
	iniQuotesNotice    = "the quotes around the name or value are removed"
	iniTailNotice      = "the text after the closing quote is removed"
	iniUnclosedNotice  = "a quote is not closed on its line, so it is kept, and does not continue the value"
	iniBackslashNotice = "a final backslash continues the value only after a space or before an indented line, so check"
	iniInsideNotice    = "dialects differ on a comment inside a continued value, so check"
	iniIndentNotice    = "indented lines continue the value, as in Python"
	iniPythonNotice    = "Python would end a name at its colon, and continue an indented entry on deeper lines, so check"
	iniBareNotice      = "a name without a value is stored as true"
	iniRepeatedNotice  = "defined more than once, so the values are stored as a list"
	iniSectionNotice   = "a repeated section is merged with the earlier one"
	iniIncludeNotice   = "other files are not included"
)

// iniParser reads an INI file.
type iniParser struct {
	*parser
	unclosed int // the last line with a quote that is not closed, or 0
}

// noteLine adds a line, and the name that it defines, to a notice.
func (p *iniParser) noteLine(notice, name string, line int) {
	p.noteAlways(notice, fmt.Sprintf("%.80q on line %d", name, line))
}

// invalidLine returns the error for an invalid line. It also mentions an earlier unclosed quote, because the line may be meant as
// the rest of that value.
func (p *iniParser) invalidLine(line int) error {
	if p.unclosed > 0 {
		return p.errorf(line, "want [SECTION] or NAME = VALUE; the quote on line %d is not closed, and quotes cannot span lines", p.unclosed)
	}
	return p.errorf(line, "want [SECTION] or NAME = VALUE")
}

// iniHeader is the first header of a section.
type iniHeader struct {
	name, dir string
	line      int
}

// iniValues has all values of one key, and the line of the first value.
type iniValues struct {
	line   int
	values []string
}

// parse reads the file. Each section becomes a folder of keys.
//
// The INI library is given one entry at a time, because it has three problems with whole files. It reports no line numbers. It
// merges the section DEFAULT with the entries before the first section. And it cannot read both indented entries, as in smb.conf,
// and indented values, as in setup.cfg.
func (p *iniParser) parse() error {
	found := map[string]iniValues{}
	var keys []string
	var sections []iniHeader
	filled := map[string]bool{} // for the folder of each section so far, whether it has an entry
	dir, lines := "", strings.Split(p.unixLines(), "\n")
	for i := 0; i < len(lines); i++ {
		text := strings.TrimSpace(lines[i])
		switch section := iniSection.FindStringSubmatch(text); {
		case text == "" || isINIComment(text):
		case strings.HasPrefix(text, "!include"):
			p.noteLine(iniIncludeNotice, text, i+1)
		case section != nil:
			dir = p.key("", section[1]) + "/"
			if _, repeated := filled[dir]; repeated {
				p.noteLine(iniSectionNotice, section[1], i+1)
			} else {
				filled[dir] = false
				sections = append(sections, iniHeader{section[1], dir, i + 1})
			}
		default:
			name, value, n := p.entry(lines[i:], i+1)
			if name == "" {
				return p.invalidLine(i + 1)
			}
			key := p.key(dir, name)
			v, repeated := found[key]
			if repeated {
				p.noteLine(iniRepeatedNotice, name, i+1)
			} else {
				v.line, keys = i+1, append(keys, key)
				if err := p.checkMap(v.line, key, 1); err != nil { // checks the key's length, since each key contains its section's name
					return err
				}
			}
			found[key], filled[dir] = iniValues{v.line, append(v.values, value)}, true
			i += n - 1
		}
	}
	for _, section := range sections {
		if !filled[section.dir] {
			p.noteLine(absentNotice, section.name, section.line)
		}
	}
	for _, key := range keys {
		v := found[key]
		value := v.values[0]
		if len(v.values) > 1 {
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

// indentation returns the width of the white space before the first entry or header among some lines, or 0.
func indentation(lines []string) int {
	for _, line := range lines {
		if text := strings.TrimLeft(line, " \t"); text != "" && !isINIComment(text) {
			return len(line) - len(text)
		}
	}
	return 0
}

// entry reads the entry that begins at the first of the lines, whose number is line. It returns
// how many lines the entry has. name is empty if it is invalid.
func (p *iniParser) entry(lines []string, line int) (name, value string, n int) {
	text, n := continuedLine(lines)
	name, value, assigned := p.assignment(text, line)
	if !assigned {
		return name, value, n
	}
	if n > 1 || strings.HasSuffix(text, `\`) {
		p.noteLine(iniBackslashNotice, name, line)
	}
	deeper := isIndented(lines[0]) && indentation(lines[n:]) > indentation(lines)
	if deeper || strings.Contains(name, ":") {
		p.noteLine(iniPythonNotice, name, line)
	}
	if more, count := indentedLines(lines[0], lines[n:]); count > 0 {
		p.noteLine(iniIndentNotice, name, line)
		value, n = value+more, n+count
	}
	for i := 1; i < n; i++ {
		if iniMarker.MatchString(lines[i]) {
			p.noteLine(iniInsideNotice, name, line+i)
		}
	}
	return name, value, n
}

// assignment reads NAME = VALUE, or a name alone. name is empty if the text is neither.
func (p *iniParser) assignment(text string, line int) (name, value string, assigned bool) {
	text = iniBareComment.ReplaceAllString(text, "$1")
	options := ini.LoadOptions{KeyValueDelimiters: "=", AllowBooleanKeys: true, IgnoreInlineComment: true, IgnoreContinuation: true}
	if iniColon.MatchString(text) {
		options.KeyValueDelimiters = ":"
	}
	before, written, assigned := strings.Cut(text, options.KeyValueDelimiters)
	comment, unclosed := findINIComment(written)
	if unclosed {
		p.unclosed = line
	}
	file, err := ini.LoadSources(options, []byte(strings.TrimSuffix(text, comment)))
	if err != nil || len(file.Section("").Keys()) != 1 {
		return "", "", false
	}
	entry := file.Section("").Keys()[0]
	name, value = entry.Name(), entry.Value()
	if strings.TrimSpace(before) == "-" { // the library replaces the name "-" with a number
		name = "-"
	}
	if !assigned {
		if strings.ContainsAny(name, " \t") {
			return "", "", false
		}
		p.noteLine(iniBareNotice, name, line)
		return name, value, false
	}
	if comment != "" {
		p.noteLine(iniCommentNotice, name, line)
	}
	if iniMarker.MatchString(value) {
		p.noteLine(iniKeptNotice, name, line)
	}
	if name != strings.TrimSpace(before) || value != strings.TrimSpace(strings.TrimSuffix(written, comment)) {
		p.noteLine(iniQuotesNotice, name, line)
	}
	if losesTail(strings.TrimSpace(strings.TrimSuffix(written, comment)), value) {
		p.noteLine(iniTailNotice, name, line)
	}
	if unclosed {
		p.noteLine(iniUnclosedNotice, name, line)
	}
	return name, value, true
}

// losesTail reports whether the library has dropped text after a value in backticks or triple quotes.
func losesTail(written, value string) bool {
	for _, quote := range []string{"`", `"""`} {
		if tail, quoted := strings.CutPrefix(written, quote+value+quote); quoted {
			return tail != ""
		}
	}
	return false
}

// continuedLine joins lines that end with a backslash. So that the final backslash of a Windows path does not join lines, white
// space must precede the backslash, or begin the next line.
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

// indentedLines returns the text that the following indented lines add to an entry's value, and the number of those lines. They
// add nothing if the entry is indented itself.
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
