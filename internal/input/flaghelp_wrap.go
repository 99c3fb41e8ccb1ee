package input

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// HelpWidth is the number of columns to which help is wrapped when the output is not a terminal.
const HelpWidth = 80

// helpRow matches an indented term with its description, such as a flag.
var helpRow = regexp.MustCompile(`^( +\S.*?  +)(\S.*)$`)

// WrapHelp breaks help into lines of at most width columns. It reflows paragraphs, and the descriptions of
// indented rows. Other indented lines are examples, and stay as they are.
func WrapHelp(text string, width int) string {
	var out strings.Builder
	// term and body collect the current row, such as a flag and its description. The next line may continue the body. A paragraph
	// has a body but no term.
	var term, body string
	flush := func() {
		if body != "" {
			fillLines(&out, term, body, width)
		}
		term, body = "", ""
	}
	for line := range strings.SplitSeq(strings.TrimSuffix(text, "\n"), "\n") {
		words := strings.TrimLeft(line, " ")
		indent := len(line) - len(words)
		if words != "" && body != "" && indent == utf8.RuneCountInString(term) {
			body += " " + words
			continue
		}
		flush()
		match := helpRow.FindStringSubmatch(line)
		switch {
		case match != nil:
			term, body = match[1], match[2]
		case indent == 0 && words != "":
			body = words
		default:
			out.WriteString(line + "\n")
		}
	}
	flush()
	return out.String()
}

// fillLines writes body after term, with a hanging indent. A term that leaves too little room gets its own line.
func fillLines(out *strings.Builder, term, body string, width int) {
	if utf8.RuneCountInString(term) > width*2/5 {
		out.WriteString(strings.TrimRight(term, " ") + "\n")
		term = strings.Repeat(" ", 10)
	}
	indent := strings.Repeat(" ", utf8.RuneCountInString(term))
	line, empty := term, true
	for word := range strings.FieldsSeq(body) {
		if !empty && utf8.RuneCountInString(line+" "+word) > width {
			out.WriteString(line + "\n")
			line, empty = indent[:max(0, min(len(indent), width-utf8.RuneCountInString(word)))], true // a long word starts further left
		}
		if !empty {
			line += " "
		}
		line, empty = line+word, false
	}
	out.WriteString(line + "\n")
}
