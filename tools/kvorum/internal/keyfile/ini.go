package keyfile

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/ini.v1"
)

var (
	iniSection = regexp.MustCompile(`^\s*\[\s*(.+?)\s*\]\s*([;#].*)?$`)
	// iniColon matches an entry whose name ends at a colon. Samba has colons in names that end at =.
	iniColon = regexp.MustCompile(`^[^=\s]+:\s|^[^=]*$`)
	// iniBareComment matches a name without a value, and a comment, which may contain a delimiter.
	iniBareComment = regexp.MustCompile(`^([^\s=:]+)\s+[;#].*`)
	// iniValueInName matches a name whose colon is more likely a delimiter, as in Python, than a part of it, as in Samba.
	iniValueInName = regexp.MustCompile(`\S:\s|:(-|.*[/?])`)
	// iniInclude matches the directives of MySQL, OpenSSL, Mercurial and others that read further files.
	iniInclude = regexp.MustCompile(`(?i)^[!.%@]include`)
	// iniQuotedTail matches a quoted value with a ; or # directly behind it, which is a comment only in some dialects.
	iniQuotedTail = regexp.MustCompile(`^("[^"]*"|'[^']*')[;#]`)
	// iniPathEnd matches a line that ends like the path of a Windows directory.
	iniPathEnd = regexp.MustCompile(`(:|\\[^\\]*[^\\\s,])\\$`)
	// iniAssignment matches text that begins with NAME =.
	iniAssignment = regexp.MustCompile(`^\s*[A-Za-z_][\w.-]*[ \t]*=([^=]|$)`)

	errINILine = errors.New("want [SECTION] or NAME = VALUE")
)

// iniValues has all values of one key, and the line of the first value.
type iniValues struct {
	line   int
	values []string
}

// parseINI reads an INI file. Each section becomes a folder of keys. A line is an error if reading it as one dialect does would
// lose a part of the value that another dialect sees.
//
// The INI library is given one entry at a time, because it has three problems with whole files. It reports no line numbers. It
// merges the section DEFAULT with the entries before the first section. And it cannot read both indented entries, as in smb.conf,
// and indented values, as in setup.cfg.
func (p *parser) parseINI() error {
	found := map[string]iniValues{}
	sections := map[string]int{} // the line of each
	empty := map[string]bool{}   // the sections without an entry
	var keys []string
	dir, lines := "", strings.Split(p.unixLines(), "\n")
	for i := 0; i < len(lines); i++ {
		text := strings.TrimSpace(lines[i])
		switch section := iniSection.FindStringSubmatch(text); {
		case text == "" || isINIComment(text):
		case iniInclude.MatchString(text):
			return p.errorf(i+1, "other files are not included: replace this line with their content, or remove it")
		case section != nil:
			dir = p.key("", section[1]) + "/"
			if first, repeated := sections[dir]; repeated { // some programs merge such sections, but for systemd each is an object
				return p.errorf(i+1, "the section [%.80s] repeats that of line %d: merge them, or store the file as one value with kvorum put KEY - < FILE", section[1], first)
			}
			sections[dir], empty[dir] = i+1, true
		default:
			name, value, n, err := iniEntry(lines[i:])
			if err != nil {
				return p.errorf(i+1, "%v", err)
			}
			key := p.key(dir, name)
			v, repeated := found[key]
			if !repeated {
				v.line, keys = i+1, append(keys, key)
				if err := p.checkMap(v.line, key, 1); err != nil { // checks the key's length, since each key contains its section's name
					return err
				}
			}
			found[key] = iniValues{v.line, append(v.values, value)}
			delete(empty, dir)
			i += n - 1
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(empty)) {
		p.noteLoss(absentNotice, strings.TrimSuffix(dir, "/"))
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

// iniEntry reads the entry that begins at the first of the lines: NAME = VALUE, or a name alone. n is the number of its lines.
func iniEntry(lines []string) (name, value string, n int, err error) {
	text, n := continuedLine(lines)
	text = iniBareComment.ReplaceAllString(text, "$1")
	options := ini.LoadOptions{KeyValueDelimiters: "=", AllowBooleanKeys: true, IgnoreInlineComment: true, IgnoreContinuation: true}
	if iniColon.MatchString(text) {
		options.KeyValueDelimiters = ":"
	}
	before, written, assigned := strings.Cut(text, options.KeyValueDelimiters)
	comment, unclosed := findINIComment(written)
	file, err := ini.LoadSources(options, []byte(strings.TrimSuffix(text, comment)))
	if err != nil && unclosed {
		return "", "", 0, errINIQuote
	} else if err != nil || len(file.Section("").Keys()) != 1 {
		return "", "", 0, errINILine
	}
	entry := file.Section("").Keys()[0]
	name, value = entry.Name(), entry.Value()
	if strings.TrimSpace(before) == "-" { // the library replaces the name "-" with a number
		name = "-"
	}
	switch {
	case name == "", !assigned && strings.ContainsAny(name, " \t"):
		return "", "", 0, errINILine
	case !assigned:
		return name, value, n, nil
	case name == strings.TrimSpace(before) && iniValueInName.MatchString(name):
		return "", "", 0, errors.New("the name may end at the colon or at the =: write = in place of the colon, or put the name in quotes")
	}
	err = cmp.Or(checkINIValue(strings.TrimSuffix(written, comment), value, comment, unclosed), checkContinuation(lines, n, comment))
	if err != nil {
		return "", "", 0, fmt.Errorf("%.80s: %w", name, err)
	}
	if continuesIndentedEntry(lines[0], lines[n:]) {
		return "", "", 0, fmt.Errorf("%.80s: the line below may continue the value or be an entry: remove the indentation of this entry, or indent both alike", name)
	}
	more, count := indentedLines(lines[0], lines[n:])
	if value != "" && !strings.Contains(value, "=") && iniAssignment.MatchString(more) { // otherwise it is a list of assignments
		return "", "", 0, fmt.Errorf("%.80s: the indented line below may be an entry: remove its indentation, or begin this value on a line of its own", name)
	}
	return name, value + more, n + count, nil
}

var errINIQuote = errors.New(`a quote is not closed on its line: close it, or put the whole value in """`)

// checkINIValue refuses a value that dialects cut at different places. The library has read value from written, which is the text
// between the delimiter and the comment.
func checkINIValue(written, value, comment string, unclosed bool) error {
	trimmed := strings.TrimSpace(written)
	quoted := trimmed != value
	switch {
	case unclosed && !quoted && (comment != "" || strings.IndexAny(value, `"'`) == 0):
		return errINIQuote
	case losesTail(trimmed, value), iniQuotedTail.MatchString(trimmed):
		return errors.New(`text follows the closing quote: put the whole value in """, or spaces around the ; or # of a comment`)
	case !quoted && isDoubtfulComment(comment):
		return errDoubtfulComment(comment)
	case isIndented(written) && !quoted && strings.HasPrefix(value, ";") && isDoubtfulComment(value):
		return errDoubtfulComment(value)
	}
	return nil
}

// checkContinuation refuses an entry of n lines whose backslashes may not do what was meant.
func checkContinuation(lines []string, n int, comment string) error {
	last := strings.TrimSpace(lines[n-1])
	if n > 1 && comment != "" && len(comment) >= len(last) {
		return errors.New("a comment would end the continued value: move it above the entry")
	}
	if n > 1 && iniPathEnd.MatchString(strings.TrimSpace(lines[0])) && strings.Contains(lines[1], "=") {
		return errors.New("the final backslash may end a path or continue the value: quote the path, or put a space before the backslash")
	}
	if n < len(lines) && strings.HasSuffix(last, `\`) && comment == "" {
		if next := strings.TrimSpace(lines[n]); next != "" && !isINIComment(next) && next[0] != '[' && !strings.ContainsAny(next, "=:") {
			return errors.New("the final backslash may continue the value: indent the next line if it does, and quote the value if not")
		}
	}
	return nil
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

// continuesIndentedEntry reports whether an indented entry is followed by a deeper line that assigns nothing. Python adds such a
// line to the value, whereas here it would be a name.
func continuesIndentedEntry(entry string, next []string) bool {
	if !isIndented(entry) || len(next) == 0 {
		return false
	}
	depth := func(line string) int { return len(line) - len(strings.TrimLeft(line, " \t")) }
	text := strings.TrimSpace(next[0])
	return depth(next[0]) > depth(entry) && text != "" && !isINIComment(text) && text[0] != '[' && !strings.Contains(text, "=")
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
