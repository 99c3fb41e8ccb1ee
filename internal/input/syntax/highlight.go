package syntax

import (
	"regexp"
	"strings"
	"sync"
)

// Class is the kind of a token.
type Class string

// The classes of tokens. Punctuation and white space are Plain.
const (
	Plain   Class = ""
	Name    Class = "name" // the name of a key or table
	String  Class = "string"
	Literal Class = "literal" // a number, date, boolean or null
	Comment Class = "comment"
)

// Token is a part of a line.
type Token struct {
	Class Class
	Text  string
}

// rule assigns a token class to the text that the first capture group of a pattern matches, which must not be empty. The rest of
// the match is only lookahead, and is read again for the next token.
type rule struct {
	class   Class
	pattern func() *regexp.Regexp
}

func newRule(class Class, token, lookahead string) rule {
	return rule{class, sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(` + token + `)` + lookahead) })}
}

const (
	doubleQuoted = `"(?:[^"\\]|\\.)*"`
	quoted       = doubleQuoted + `|'[^']*'`
	number       = `[-+]?\d[\w.:+-]*`
	// comment ends before a CR, because an HTML tag between CR and LF would turn them into two line ends.
	comment = `#[^\r\n]*`
	// maxLineBytes is the length of the longest line that is highlighted. A rule may read to the end of the line for every token,
	// so the time is quadratic in the line's length.
	maxLineBytes = 500
)

// rules has the rules of each format. At each position, the first that matches applies.
var rules = map[Format][]rule{
	JSON: {
		newRule(Plain, `[\s{}\[\],:]+`, ``),
		newRule(Name, doubleQuoted, `\s*:`),
		newRule(String, doubleQuoted, ``),
		newRule(Literal, number+`|true|false|null`, ``),
	},
	YAML: {
		newRule(Plain, `[\s{}\[\],:]+|-\s`, ``),
		newRule(Comment, comment, ``),
		newRule(Name, quoted+`|[^\s#"',:]+(?: +[^\s#,:]+)*`, `:(?:\s|$)`),
		newRule(String, quoted, ``),
		newRule(Literal, `[-+]?\d+(?:\.\d+)?|~|(?i:true|false|null)`, `(?:\s*(?:[,\]}]|$)|\s+#)`),
		newRule(Plain, `[^\s,\]}]+(?: +[^\s#,\]}][^\s,\]}]*)*`, ``),
	},
	TOML: {
		newRule(Comment, comment, ``),
		newRule(Name, quoted+`|[\w.-]+`, `\s*=`),
		newRule(String, quoted, ``),
		newRule(Literal, number+`|true|false`, ``),
		newRule(Plain, `[\s{}\[\],=]+|\w+`, ``),
	},
}

var (
	yamlBlockStart = regexp.MustCompile(`^([\s-]*)(?:[^#]*:\s+)?[|>][-+\d]*\s*(?:#.*)?\s*$`)
	tomlTable      = regexp.MustCompile(`^\[\[?[A-Za-z_][^\[\],]*\]\]?`)
	tomlTextStart  = regexp.MustCompile(`^([^#"']*)("""|''')`)
)

// Highlight splits a text into lines of tokens. Together, the tokens are exactly the text, line
// ends included. The classes are a reading aid: they come from patterns, not from a parser, so
// invalid text is highlighted too.
func Highlight(f Format, text string) (lines [][]Token) {
	h := highlighter{format: f}
	for line := range strings.Lines(text) {
		lines = append(lines, h.line(line))
	}
	return lines
}

// highlighter tracks whether the current line is inside a multi-line string.
type highlighter struct {
	format Format
	indent int    // YAML: lines with at least this indentation continue a block scalar; 0: none is open
	quotes string // TOML: the delimiter that ends the open string
}

func (h *highlighter) line(line string) []Token {
	switch h.format {
	case YAML:
		return h.yamlLine(line)
	case TOML:
		return h.tomlLine(line)
	}
	return h.tokens(line)
}

func (h *highlighter) yamlLine(line string) []Token {
	indent := len(line) - len(strings.TrimLeft(line, " "))
	if h.indent > 0 && (indent >= h.indent || strings.TrimSpace(line) == "") {
		return []Token{{String, line}}
	}
	h.indent = 0
	if start := yamlBlockStart.FindStringSubmatch(line); start != nil {
		h.indent = len(start[1])
		// A block scalar is indented more than its key. As a list item, it may be indented just as much as its | or > indicator.
		if h.indent == 0 || strings.Contains(line, ":") {
			h.indent++
		}
	}
	return h.tokens(line)
}

func (h *highlighter) tomlLine(line string) []Token {
	var tokens []Token
	if h.quotes == "" {
		if table := tomlTable.FindString(line); table != "" {
			return append([]Token{{Name, table}}, h.tokens(line[len(table):])...)
		}
		start := tomlTextStart.FindStringSubmatch(line)
		if start == nil {
			return h.tokens(line)
		}
		h.quotes, line = start[2], line[len(start[0]):]
		tokens = append(h.tokens(start[1]), Token{String, h.quotes})
	}
	inside, after, closed := strings.Cut(line, h.quotes)
	if closed {
		inside, h.quotes = inside+h.quotes, ""
	}
	return append(append(tokens, Token{String, inside}), h.tokens(after)...)
}

// tokens splits a line into tokens with the format's rules. Where no rule matches, the rest of the line becomes one Plain token.
func (h *highlighter) tokens(line string) (tokens []Token) {
	for line != "" {
		next := Token{Plain, line}
		if len(line) <= maxLineBytes {
			next = h.firstToken(line)
		}
		tokens, line = append(tokens, next), line[len(next.Text):]
	}
	return tokens
}

func (h *highlighter) firstToken(line string) Token {
	for _, r := range rules[h.format] {
		if match := r.pattern().FindStringSubmatch(line); match != nil {
			return Token{r.class, match[1]}
		}
	}
	return Token{Plain, line}
}
