package keyfile

import (
	"bytes"
	"encoding/json"
	"io"
	"regexp"
	"strings"

	"github.com/tidwall/jsonc"

	"github.com/kvorum/kvorum/internal/input/syntax"
)

// maxTokenBytes bounds the text of one name or value, which the decoder copies several times.
// The largest value fits even if each of its bytes is escaped.
const maxTokenBytes = 16 << 20

// base64Name marks a value that is not UTF-8: {"$base64": "/w=="}.
const base64Name = "$base64"

// jsonParser reads tokens, because decoding into maps hides duplicate names and line numbers.
type jsonParser struct {
	*parser
	in           *json.Decoder
	offset, line int // an offset in the text, and the number of its line
	read         int // the bytes that the decoder has read
	tooLong      bool
}

func (p *parser) parseJSON() error {
	if !json.Valid(p.text) {
		// Comments and trailing commas become spaces. The library ends a // comment only at LF.
		p.text = jsonc.ToJSONInPlace([]byte(p.unixLines()))
	}
	if len(bytes.TrimSpace(p.text)) == 0 {
		return p.errorf(1, "the file is empty")
	}
	j := &jsonParser{parser: p, line: 1}
	if err := syntax.Check(syntax.JSON, p.text); err != nil {
		return p.errorf(err.Line, "invalid JSON: %s", err.Reason)
	}
	if at := loneSurrogate(p.text); at >= 0 { // encoding/json would replace it with U+FFFD
		return p.errorf(j.lineAt(at), "%s is half of a surrogate pair", p.text[at:at+len(`\ud800`)])
	}
	j.in = json.NewDecoder(j)
	var err error
	switch j.peek() {
	case '{':
		err = j.object("", 1)
	case '[':
		err = j.consul()
	default:
		err = p.errorf(j.line, "want an object, or the list that consul kv export prints")
	}
	if j.tooLong {
		return p.tooLarge(j.line, maxTokenBytes, "bytes in one name or value")
	}
	return err
}

// Read is the decoder's input. It ends maxTokenBytes after the start of the current token.
func (j *jsonParser) Read(b []byte) (int, error) {
	end := min(int(j.in.InputOffset())+maxTokenBytes, len(j.text))
	if j.read >= end {
		j.tooLong = end < len(j.text)
		return 0, io.EOF
	}
	n := copy(b, j.text[j.read:end])
	j.read += n
	return n, nil
}

// unicodeEscape matches an escaped backslash, a surrogate pair, or a lone surrogate.
var unicodeEscape = regexp.MustCompile(`\\(?:\\|u[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F][[:xdigit:]]{2}|u[dD][89a-fA-F][[:xdigit:]]{2})`)

// loneSurrogate returns the offset of the first escape that is half of a surrogate pair, or -1.
func loneSurrogate(text []byte) int {
	for offset := 0; ; {
		at := unicodeEscape.FindIndex(text[offset:])
		if at == nil {
			return -1
		} else if at[1]-at[0] == len(`\ud800`) {
			return offset + at[0]
		}
		offset += at[1]
	}
}

func (j *jsonParser) lineAt(offset int) int {
	j.line += bytes.Count(j.text[j.offset:offset], []byte("\n"))
	j.offset = offset
	return j.line
}

// peek returns the first byte of the next token, and advances j.line to that token. The text must be valid JSON.
func (j *jsonParser) peek() byte {
	rest := bytes.TrimLeft(j.text[j.in.InputOffset():], " \t\r\n:,")
	j.lineAt(len(j.text) - len(rest))
	return rest[0]
}

func (j *jsonParser) object(dir string, depth int) error {
	if _, err := j.in.Token(); err != nil {
		return err
	}
	names := map[string]int{}
	for j.peek() != '}' {
		token, err := j.in.Token()
		if err != nil {
			return err
		}
		name, line := token.(string), j.line
		if first, found := names[name]; found {
			return j.duplicate(line, first, dir+name)
		}
		names[name] = line
		if name == base64Name && depth > 1 {
			err = j.binary(strings.TrimSuffix(dir, "/"), len(names) == 1)
		} else if err = j.checkMap(line, dir, depth); err == nil {
			err = j.value(line, j.key(dir, name), depth)
		}
		if err != nil {
			return err
		}
	}
	if _, err := j.in.Token(); err != nil || len(names) > 0 || depth == 1 {
		return err
	}
	return j.absent(j.line, strings.TrimSuffix(dir, "/"))
}

func (j *jsonParser) value(line int, key string, depth int) error {
	switch j.peek() {
	case '{':
		return j.object(key+"/", depth+1)
	case 'n':
		if _, err := j.in.Token(); err != nil {
			return err
		}
		return j.absent(line, key)
	case '"':
		var s string
		if err := j.in.Decode(&s); err != nil {
			return err
		}
		return j.add(line, key, []byte(s))
	}
	var raw json.RawMessage
	var compact bytes.Buffer
	if err := j.in.Decode(&raw); err != nil {
		return err
	}
	if err := json.Compact(&compact, raw); err != nil {
		return err
	}
	return j.add(line, key, compact.Bytes())
}

func (j *jsonParser) binary(key string, first bool) error {
	var value []byte
	if line := j.line; !first || j.peek() != '"' || j.in.Decode(&value) != nil || j.peek() != '}' {
		return j.errorf(line, "%q: %s must be alone in its object, with a string in base64", key, base64Name)
	}
	return j.add(j.line, key, value)
}
