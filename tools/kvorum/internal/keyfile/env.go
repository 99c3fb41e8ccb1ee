package keyfile

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tools/kvorum/internal/shell"
)

// This file has its own .env parser. The libraries for Go either expand $NAME or cut a value at any #, and all of them keep the
// last of two equal names. Each of those behaviours would store a wrong value without an error.
//
// The parser accepts the .env dialects of shells, Node, Python, Ruby and Compose. Syntax that only some dialects have is read as
// those dialects read it. Such syntax is refused if a shell would run or split a command because of it, or if other dialects give
// it another meaning. So is a value that some dialects expand.

var (
	envName = regexp.MustCompile(`^(export[ \t]+)?([A-Za-z_][\w./-]*)(?:[ \t]*(=)|(:)[ \t]|[ \t]*(?:[ \t]#.*)?$)`)
	// shellSyntax matches an escaped space, a continued line, or a second command.
	shellSyntax = regexp.MustCompile(`\\[ \t]|[ \t]\\$|;[ \t]*export[ \t]`)
	// exportSyntax matches what a shell does not take literally. It applies only to lines that begin with "export".
	exportSyntax = regexp.MustCompile("['\"`\\\\;]|[ \t]\\w+=")
	expansion    = regexp.MustCompile(`\$[\w{($]`)
)

func (p *parser) parseEnv() error {
	rest := p.unixLines()
	for line, continued := 1, false; rest != ""; line++ {
		rest = strings.TrimLeft(rest, " \t")
		first, after, _ := strings.Cut(rest, "\n")
		if first == "" || first[0] == '#' {
			rest, continued = after, false
			continue
		}
		m := envName.FindStringSubmatch(first)
		if m == nil {
			return p.errorf(line, "want NAME=VALUE, where NAME begins with a letter or _")
		}
		exported, name, assigned := m[1] != "", p.key("", m[2]), m[3]+m[4] != ""
		var err error
		if assigned {
			after, err = p.assignment(line, name, rest[len(m[0]):], exported)
		} else if continued {
			err = p.errorf(line, "%v", errContinued)
		} else if _, found := p.lines[name]; !found { // "export NAME" may follow its assignment
			err = p.absent(line, name)
		}
		if err != nil {
			return err
		}
		read := strings.TrimSuffix(rest[:len(rest)-len(after)], "\n")
		line += strings.Count(read, "\n")
		rest, continued = after, strings.HasSuffix(read, `\`)
	}
	return nil
}

// assignment adds the value at the start of s, and returns what follows its last line.
func (p *parser) assignment(line int, name, s string, exported bool) (rest string, err error) {
	v := &envValue{}
	if start := strings.TrimLeft(s, " \t"); isQuoted(start) {
		rest, err = v.quoted(start)
	} else {
		s, rest, _ = strings.Cut(s, "\n")
		err = v.unquoted(s, exported)
	}
	switch {
	case err == errLongValue:
		return "", p.valueTooLarge(line, name)
	case err != nil:
		return "", p.errorf(line, "%.200s: %v", name, err)
	}
	return rest, p.add(line, name, v.text)
}

func (v *envValue) unquoted(line string, exported bool) error {
	s, comment := cutComment(line)
	switch {
	case len(s) > api.MaxRequestBytes:
		return errLongValue
	case strings.HasPrefix(s, "`"):
		return errors.New("backticks are quotes for Node and a command for a shell: use ' or \"")
	case strings.HasPrefix(s, `$"`), shellSyntax.MatchString(s), exported && exportSyntax.MatchString(s):
		return errors.New("a shell reads this value differently from other dotenv dialects: put all of it in quotes, one variable per line")
	case expansion.MatchString(s):
		return errExpansion
	case isDoubtfulComment(comment):
		return errDoubtfulComment(comment)
	}
	v.text = []byte(s)
	return nil
}

// cutComment splits a line before a comment that follows white space. It trims the text before the comment.
func cutComment(line string) (text, comment string) {
	text, _, _ = strings.Cut(line, " #")
	text, _, _ = strings.Cut(text, "\t#")
	return strings.Trim(text, " \t"), strings.TrimLeft(line[len(text):], " \t")
}

// encodeEnv quotes every value, so that a shell that reads the file runs nothing.
func encodeEnv(entries []Entry) (out []byte) {
	for _, e := range entries {
		out = fmt.Appendf(out, "%s=%s\n", e.Key, shell.Quote(string(e.Value)))
	}
	return out
}
