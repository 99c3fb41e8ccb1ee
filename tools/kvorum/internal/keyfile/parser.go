package keyfile

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/api"
)

// maxExamples bounds the keys or values that a notice names. Notices about lost data name all of their keys.
const maxExamples = 3

// examples has the first keys or values to which a notice applies, and the number of further ones.
type examples struct {
	first []string
	more  int
}

// parser collects the entries of one file.
type parser struct {
	name        string
	text        []byte // UTF-8
	entries     []Entry
	lines       map[string]int      // the line of each key so far
	noted       map[string]examples // the examples for each notice, by the notice's text
	keys, bytes int

	escapeSlashes bool
}

func (p *parser) decode(f File) (err error) {
	if f.Format.small() && len(f.Data) > maxSmallBytes {
		return p.tooLarge(0, maxSmallBytes, "bytes in a "+string(f.Format)+" file")
	}
	if p.text, err = input.DecodeText(f.Data); err != nil {
		return p.errorf(0, "%v", err)
	}
	if f.Format == Properties && !utf8.Valid(p.text) { // as in Java's resource bundles
		p.text, p.noted["it is not UTF-8, and was read as ISO 8859-1"] = fromLatin1(p.text), examples{}
	}
	line := 0
	for text := range bytes.Lines(p.text) {
		line++
		if !utf8.Valid(text) {
			return p.errorf(line, "the line is not valid UTF-8: save the file as UTF-8")
		}
	}
	return nil
}

// place returns "NAME:LINE" for messages, or only the file's name if line is 0.
func (p *parser) place(line int) string {
	if line == 0 {
		return p.name
	}
	return fmt.Sprintf("%s:%d", p.name, line)
}

func (p *parser) errorf(line int, format string, args ...any) error {
	return api.Errorf(api.KindBadRequest, "%s: %s", p.place(line), fmt.Sprintf(format, args...))
}

func (p *parser) duplicate(line, first int, key string) error {
	if first == 0 {
		return api.Errorf(api.KindDuplicateKey, "%s: %q is defined twice", p.place(line), key)
	}
	return api.Errorf(api.KindDuplicateKey, "%s: %q is already defined on line %d", p.place(line), key, first)
}

func (p *parser) tooLarge(line int, limit int, unit string) error {
	return api.Errorf(api.KindTooLarge, "%s: more than %d %s", p.place(line), limit, unit)
}

func (p *parser) valueTooLarge(line int, key string) error {
	return p.tooLarge(line, api.MaxRequestBytes, fmt.Sprintf("bytes in the value of %.200q", key))
}

// count checks the limits for another key.
func (p *parser) count(line int, key string, valueBytes int) error {
	p.keys++
	p.bytes += len(key) + valueBytes
	switch {
	case len(key) > api.MaxKeyBytes:
		return p.tooLarge(line, api.MaxKeyBytes, "bytes in a key")
	case valueBytes > api.MaxRequestBytes:
		return p.valueTooLarge(line, key)
	case p.keys > maxKeys:
		return p.tooLarge(line, maxKeys, "keys")
	case p.bytes > MaxBytes:
		return p.tooLarge(line, MaxBytes, "bytes of keys and values")
	}
	return nil
}

func (p *parser) add(line int, key string, value []byte) error {
	if err := p.count(line, key, len(value)); err != nil {
		return err
	}
	if first, found := p.lines[key]; found {
		return p.duplicate(line, first, key)
	}
	p.lines[key] = line
	p.entries = append(p.entries, Entry{key, value, p.place(line)})
	return nil
}

const absentNotice = "no value, so no key"

// absent records a name whose value is null, missing or an empty map.
func (p *parser) absent(line int, key string) error {
	p.noteLoss(absentNotice, key)
	return p.count(line, key, 0)
}

// noteLoss adds a key to a notice that names all of its keys, because each may have lost its value, or a part of it.
func (p *parser) noteLoss(notice, key string) {
	e := p.noted[notice]
	e.first = append(e.first, strconv.Quote(key))
	p.noted[notice] = e
}

// note adds a key to a notice that names only its first keys, because the values are stored completely.
func (p *parser) note(notice, key string) { p.noteExample(notice, strconv.Quote(key)) }

func (p *parser) noteExample(notice, example string) {
	e := p.noted[notice]
	if len(e.first) < maxExamples {
		e.first = append(e.first, example)
	} else {
		e.more++
	}
	p.noted[notice] = e
}

func (p *parser) notices() (lines []string) {
	for _, notice := range slices.Sorted(maps.Keys(p.noted)) {
		e := p.noted[notice]
		if len(e.first) > 0 {
			notice += ": " + strings.Join(e.first, ", ")
		}
		if e.more > 0 {
			notice += fmt.Sprintf(" and %d more", e.more)
		}
		lines = append(lines, p.name+": "+notice)
	}
	return lines
}

// checkMap fails if a map is nested too deeply, or if dir, the prefix of its keys, is too long.
func (p *parser) checkMap(line int, dir string, depth int) error {
	switch {
	case depth > maxDepth:
		return p.tooLarge(line, maxDepth, "levels of nesting")
	case len(dir) > api.MaxKeyBytes:
		return p.tooLarge(line, api.MaxKeyBytes, "bytes in a key")
	}
	return nil
}

// unixLines returns a copy of the text in which every line ends with LF.
func (p *parser) unixLines() string {
	var out strings.Builder
	out.Grow(len(p.text))
	for i, c := range p.text {
		switch {
		case c == '\r':
			out.WriteByte('\n')
		case c != '\n' || i == 0 || p.text[i-1] != '\r':
			out.WriteByte(c)
		}
	}
	return out.String()
}
