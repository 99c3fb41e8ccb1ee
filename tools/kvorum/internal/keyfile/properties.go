package keyfile

import (
	"encoding/json"
	"strings"

	"github.com/magiconair/properties"
)

// parseProperties reads what java.util.Properties does. Names keep their dots, and the last of
// two equal names counts.
//
// The library gets one logical line at a time. It reports no lines of entries, and differs from
// Java for continued names, CRLF after a backslash, and surrogate pairs.
func (p *parser) parseProperties() error {
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	positions := map[string]int{} // in p.entries
	lines := strings.Split(p.unixLines(), "\n")
	for i := 0; i < len(lines); i++ {
		line := i + 1
		if first := strings.TrimLeft(lines[i], propertiesSpace); first == "" || first[0] == '#' || first[0] == '!' {
			continue
		}
		text, n := logicalLine(lines[i:])
		i += n - 1
		if at := loneSurrogate([]byte(text)); at >= 0 {
			return p.errorf(line, "%s is half of a surrogate pair", text[at:at+len(`\ud800`)])
		}
		read, err := loader.LoadBytes([]byte(unicodeEscape.ReplaceAllStringFunc(text, decodeSurrogates)))
		if err != nil {
			return p.errorf(line, `want NAME=VALUE, with four hex digits after each \u`)
		}
		for name, value := range read.Map() {
			if len(value) > 1 && value[0] == '"' && strings.HasSuffix(value, `"`) {
				p.note("quotes are part of the value, as in Java", name)
			}
			if at, found := positions[name]; found {
				p.note("defined more than once, so the last value counts", name)
				p.entries[at] = Entry{name, []byte(value), p.place(line)}
				continue
			}
			positions[name] = len(p.entries)
			if err := p.add(line, name, []byte(value)); err != nil {
				return err
			}
		}
	}
	return nil
}

const propertiesSpace = " \t\f"

// logicalLine joins the first line with those that continue it, and returns their number.
func logicalLine(lines []string) (text string, n int) {
	var out strings.Builder
	for continued := true; continued && n < len(lines); n++ {
		part := strings.TrimLeft(lines[n], propertiesSpace)
		continued = (len(part)-len(strings.TrimRight(part, `\`)))%2 == 1
		if continued {
			part = part[:len(part)-1]
		}
		out.WriteString(part)
	}
	return out.String(), n
}

// decodeSurrogates replaces a match of unicodeEscape that is a surrogate pair with its character.
func decodeSurrogates(escape string) string {
	var character string
	if escape == `\\` || json.Unmarshal([]byte(`"`+escape+`"`), &character) != nil {
		return escape
	}
	return character
}

func fromLatin1(text []byte) []byte {
	runes := make([]rune, len(text))
	for i, c := range text {
		runes[i] = rune(c)
	}
	return []byte(string(runes))
}
