package keyfile

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/magiconair/properties"
)

// property is a logical line of a properties file.
type property struct {
	line int
	text string
}

// propertyDocuments splits the file at the separators of Spring Boot. Documents with nothing but comments are not counted.
func (p *parser) propertyDocuments() (documents [][]property) {
	lines := strings.Split(p.unixLines(), "\n")
	for i, separated := 0, true; i < len(lines); i++ {
		if text := strings.TrimRight(lines[i], propertiesSpace); text == "#---" || text == "!---" {
			separated = true
		}
		if first := strings.TrimLeft(lines[i], propertiesSpace); first == "" || first[0] == '#' || first[0] == '!' {
			continue
		}
		if separated {
			documents, separated = append(documents, nil), false
		}
		text, n := logicalLine(lines[i:])
		last := len(documents) - 1
		documents[last] = append(documents[last], property{i + 1, text})
		i += n - 1
	}
	return documents
}

// parseProperties reads the document with a number, or for 0 the only one, as java.util.Properties does.
func (p *parser) parseProperties(number int) error {
	documents := p.propertyDocuments()
	switch count := len(documents); {
	case number > count:
		return p.errorf(0, "there is no document %d: the file has %d", number, count)
	case number > 0:
		documents = documents[number-1 : number]
	case count > 1:
		return p.errorf(documents[1][0].line, "the file has %d documents, which #--- separates for Spring's profiles: choose one with --document N, or remove the separators", count)
	}
	return p.addProperties(slices.Concat(documents...))
}

// addProperties adds the entries of logical lines. Dots in names are kept, and of two equal names the last one wins.
//
// The properties library is given one logical line at a time. With a whole file, it reports no line numbers, and differs from
// Java for continued names, CRLF after a backslash, and surrogate pairs.
func (p *parser) addProperties(all []property) error {
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	positions := map[string]int{} // in p.entries
	for _, next := range all {
		line, text := next.line, next.text
		if iniSection.MatchString(text) && !strings.Contains(text, "=") {
			return p.errorf(line, "properties have no sections: use --format ini")
		}
		if at := loneSurrogate([]byte(text)); at >= 0 {
			return p.errorf(line, "%s is half of a surrogate pair", text[at:at+len(`\ud800`)])
		}
		read, err := loader.LoadBytes([]byte(unicodeEscape.ReplaceAllStringFunc(text, decodeSurrogates)))
		if err != nil {
			return p.errorf(line, `want NAME=VALUE, with four hex digits after each \u`)
		}
		for name, value := range read.Map() {
			name = p.key("", name)
			if strings.Count(value, `"`) == 2 && value[0] == '"' && strings.HasSuffix(value, `"`) {
				p.note("quotes are part of the value, as in Java", name)
			}
			if at, found := positions[name]; found {
				p.noteLoss("defined more than once, so the last value counts", name)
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
