package keyfile

import (
	"bytes"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
)

// Limits of a source.
const (
	// MaxBytes bounds a file, and all keys and values together after YAML aliases are expanded.
	MaxBytes = 64 << 20
	// maxKeys bounds the number of keys, including those without a value.
	maxKeys = 100_000
	// maxDepth bounds the nesting of maps, and of lists in YAML.
	maxDepth = 32
	// maxNodes bounds the nodes of a YAML document after aliases are expanded.
	maxNodes = 1_000_000
	// maxSmallBytes bounds TOML, INI and properties files, whose parsers cannot be interrupted.
	maxSmallBytes = 1 << 20
)

// Format is a file format.
type Format string

// The formats. Consul's export is JSON with a list at the top.
const (
	JSON       Format = "json"
	YAML       Format = "yaml"
	Env        Format = "env"
	TOML       Format = "toml"
	Properties Format = "properties"
	INI        Format = "ini"
)

// Readable reports whether Parse supports f.
func (f Format) Readable() bool { return f.Writable() || f.small() }

// small reports whether maxSmallBytes applies to f.
func (f Format) small() bool { return f == TOML || f == Properties || f == INI }

// Writable reports whether Encode supports f.
func (f Format) Writable() bool { return f == JSON || f == YAML || f == Env }

// FormatOf returns the format that a file name implies, or "".
func FormatOf(path string) Format {
	name := strings.ToLower(filepath.Base(path))
	switch ext := filepath.Ext(name); {
	case ext == ".jsonc":
		return JSON
	case ext == ".yml":
		return YAML
	case ext == ".ini" && strings.HasPrefix(name, ".env."): // like .env.local
		return Env
	case ext != "" && Format(ext[1:]).Readable():
		return Format(ext[1:])
	case strings.HasPrefix(name, ".env."):
		return Env
	case ext == ".example", ext == ".sample", ext == ".dist":
		return FormatOf(strings.TrimSuffix(name, ext))
	}
	return ""
}

// Entry is a key without its prefix, and its value.
type Entry struct {
	Key   string
	Value []byte
	Place string // where it was read, for messages
}

// File is a file to parse.
type File struct {
	Name   string // for messages
	Format Format
	Data   []byte // UTF-8 or UTF-16
	// Document selects a document of a YAML or properties file, from 1. With 0, the file must have only one.
	Document int
	// EscapeSlashes makes each name one path segment, whatever it contains.
	EscapeSlashes bool
}

// Parse returns the entries of a file, sorted by key. It also returns a one-line notice for each way in which they may differ
// from what the file's author expects. While it runs, it sets the process's soft memory limit: see memory.go.
func Parse(f File) (entries []Entry, notices []string, err error) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(softMemoryLimit))
	return parse(f)
}

func parse(f File) (entries []Entry, notices []string, err error) {
	p := &parser{name: f.Name, escapeSlashes: f.EscapeSlashes, lines: map[string]int{}, noted: map[string]examples{}}
	if err := p.decode(f); err != nil {
		return nil, nil, err
	}
	switch f.Format {
	case JSON:
		err = p.parseJSON()
	case YAML:
		err = p.parseYAML(f.Document)
	case TOML:
		err = p.parseTOML()
	case Properties:
		err = p.parseProperties(f.Document)
	case INI:
		err = p.parseINI()
	default:
		err = p.parseEnv()
	}
	if err != nil {
		return nil, nil, err
	}
	slices.SortFunc(p.entries, func(a, b Entry) int { return strings.Compare(a.Key, b.Key) })
	return p.entries, p.notices(), nil
}

// Style says how JSON and YAML are written.
type Style struct {
	Typed         bool // values that are numbers, booleans or lists in JSON are not written as strings
	EscapeSlashes bool // the keys were read with File.EscapeSlashes
}

// Encode writes the entries of a prefix, which are sorted by key. The prefix is for messages.
// For Env, the keys must be the names of variables.
func Encode(prefix string, f Format, entries []Entry, style Style) ([]byte, error) {
	if f == Env {
		return encodeEnv(entries), nil
	}
	tree, err := nest(prefix, entries)
	if err == nil && style.EscapeSlashes {
		err = unescapeNames(prefix, tree)
	}
	if err != nil {
		return nil, err
	}
	var text []byte
	if f == JSON {
		text, err = encodeJSON(tree, style.Typed)
	} else {
		text, err = encodeYAML(tree, entries, style, yamlPieceKeys)
	}
	// Parse refuses U+FFFD unless it is escaped. Both encoders have put it in double quotes.
	return bytes.ReplaceAll(text, []byte("\ufffd"), []byte(`\ufffd`)), err
}
