package changelog

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

const (
	// binaryBytesMax is the longest binary value that is printed. A longer one is described by its size and its digest.
	binaryBytesMax = 256
	// contextBytes is how much of a long line's equal beginning and end stays next to the part that differs.
	contextBytes = 24
	// noFile names the side of a unified diff on which the key does not exist.
	noFile = "/dev/null"
)

// Preview returns the lines that show a change: "- KEY VALUE" and "+ KEY VALUE", or for a text of several lines a unified diff and
// an empty line. A changed lease or TTL gets a line that begins with "~". Nothing that differs is left out, and what would be
// invisible is quoted. width is that of the terminal, or 0. On a terminal, the equal ends of long lines are replaced by "…".
func Preview(c changeset.Change, width int) (lines []string) {
	key := term.QuoteKey(c.Key())
	var before, after []byte
	from, to := noFile, noFile
	if c.From != nil {
		before, from = c.From.Value, key
	}
	if c.To != nil {
		after, to = c.To.Value, key
	}
	expiry := expiryChange(c.From, c.To)
	switch {
	case c.From != nil && c.To != nil && bytes.Equal(before, after):
		if expiry == nil {
			return []string{"~ " + key + " keeps its value"}
		}
		return expiry
	case isText(before) && isText(after) && (hasSeveralLines(before) || hasSeveralLines(after)):
		return slices.Concat(unified(from, to, before, after, style{quote: true, width: width}), []string{""}, expiry)
	}
	x, y := valueTexts(before, after, width, term.TextWidth("- "+key+" "))
	if c.From != nil {
		lines = append(lines, "- "+key+" "+x)
	}
	if c.To != nil {
		lines = append(lines, "+ "+key+" "+y)
	}
	return append(lines, expiry...)
}

// expiryChange returns the line that shows a key's changed lease or TTL, if there is one. from and to may be nil.
func expiryChange(from, to *client.KeyValue) []string {
	if from == nil || to == nil || expiryText(from) == expiryText(to) {
		return nil
	}
	return []string{fmt.Sprintf("~ %s had %s, and gets %s", term.QuoteKey(to.Key), expiryText(from), expiryText(to))}
}

func expiryText(kv *client.KeyValue) string {
	switch {
	case kv.Lease != 0:
		return fmt.Sprintf("the lease %016x", uint64(kv.Lease))
	case kv.TTL > 0:
		return "a TTL of " + kv.TTL.String()
	}
	return "no lease or TTL"
}

func isText(value []byte) bool { return utf8.Valid(value) && bytes.IndexByte(value, 0) < 0 }

func hasSeveralLines(value []byte) bool {
	return bytes.Contains(bytes.TrimSuffix(value, []byte("\n")), []byte("\n"))
}

// valueTexts formats two values, each for one line on which indent columns precede it.
func valueTexts(before, after []byte, width, indent int) (x, y string) {
	text := func(value []byte) string {
		s := string(value)
		switch {
		case !isText(value) && len(value) > binaryBytesMax:
			return fmt.Sprintf("(binary, %d bytes, SHA-256 %x)", len(value), sha256.Sum256(value))
		case s == "" || s[0] == ' ' || strings.Contains(s, "\t") || needsQuotes(s):
			return quote(s)
		case width == 0:
			return term.Quote(s)
		}
		return s
	}
	x, y = text(before), text(after)
	if isText(before) && isText(after) {
		return shorten(x, y, width, indent)
	}
	return x, y
}

// isHidden reports whether a character that Go counts as printable may not be noticed: a filler, a variation selector, or a
// combining accent, with which a letter looks like its precomposed form.
func isHidden(r rune) bool {
	return r >= utf8.RuneSelf && unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector, unicode.Inherited)
}

// quote is like strconv.Quote, and also escapes the hidden characters.
func quote(s string) string {
	var b strings.Builder
	for _, r := range strconv.Quote(s) {
		if isHidden(r) {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// needsQuotes reports whether a line has something that cannot be seen, or could be mistaken for the quoted form of such a line.
func needsQuotes(line string) bool {
	if !utf8.ValidString(line) || strings.TrimRight(line, " \t") != line || strings.ContainsFunc(line, func(r rune) bool { return r != '\t' && (!strconv.IsPrint(r) || isHidden(r)) }) {
		return true
	}
	unquoted, err := strconv.Unquote(line)
	return err == nil && line[0] == '"' && (unquoted == "" || unquoted[0] == ' ' || strings.Contains(unquoted, "\t") || needsQuotes(unquoted))
}

// shorten leaves out most of the equal beginning and end of two lines, if one of them is too long for the terminal.
func shorten(x, y string, width, indent int) (string, string) {
	if width == 0 || indent+max(term.TextWidth(x), term.TextWidth(y)) <= width {
		return x, y
	}
	begin, end := changeset.CommonEnds(x, y)
	cut := func(s string) string {
		first, last := max(begin-contextBytes, 0), min(len(s)-end+contextBytes, len(s))
		for first > 0 && !utf8.RuneStart(s[first]) {
			first--
		}
		for last < len(s) && !utf8.RuneStart(s[last]) {
			last++
		}
		if last < len(s) {
			s = s[:last] + "…"
		}
		if first > 0 {
			s = "…" + s[first:]
		}
		return s
	}
	return cut(x), cut(y)
}

// style says how the lines of a unified diff are printed. The zero style prints them unchanged, as patch(1) needs them.
type style struct {
	quote bool // quote the lines that have something invisible
	width int  // of the terminal, or 0
	crlf  bool // all lines of both texts end with CRLF, so that is no difference
}

// unified returns the lines of a unified diff of two texts, which are labelled from and to.
func unified(from, to string, before, after []byte, st style) []string {
	a, b := changeset.SplitLines(string(before), string(after))
	st.crlf = hasOnlyCRLF(before) && hasOnlyCRLF(after)
	lines := []string{"--- " + from, "+++ " + to}
	for _, h := range changeset.Hunks(a, b) {
		var body []string
		var removed, added int
		for _, run := range h.Runs {
			body = append(body, st.runLines(run)...)
			removed, added = removed+len(run.Old), added+len(run.New)
		}
		lines = append(lines, fmt.Sprintf("@@ -%s +%s @@", lineRange(h.OldStart, removed), lineRange(h.NewStart, added)))
		lines = append(lines, body...)
	}
	return lines
}

func hasOnlyCRLF(text []byte) bool {
	n := bytes.Count(text, []byte("\r\n"))
	return n > 0 && n == bytes.Count(text, []byte("\n")) && n == bytes.Count(text, []byte("\r"))
}

// lineRange formats the lines of one side of a hunk, which begin at the index start.
func lineRange(start, count int) string {
	switch count {
	case 0:
		return fmt.Sprintf("%d,0", start)
	case 1:
		return strconv.Itoa(start + 1)
	}
	return fmt.Sprintf("%d,%d", start+1, count)
}

// runLines returns the lines of a run, each with its sign.
func (st style) runLines(run changeset.Run) (lines []string) {
	add := func(sign string, texts, stored []string) {
		for i, text := range texts {
			lines = append(lines, sign+text)
			if !strings.HasSuffix(stored[i], "\n") {
				lines = append(lines, `\ No newline at end of file`)
			}
		}
	}
	if run.Equal {
		texts := st.texts(run.Old, nil)
		for i := 0; st.width > 0 && i < len(texts); i++ {
			texts[i] = term.Truncate(texts[i], st.width-1)
		}
		add(" ", texts, run.Old)
		return lines
	}
	removed, added := st.texts(run.Old, run.New), st.texts(run.New, run.Old)
	for i := range min(len(removed), len(added)) {
		removed[i], added[i] = shorten(removed[i], added[i], st.width, 1)
	}
	add("-", removed, run.Old)
	add("+", added, run.New)
	return lines
}

// texts formats lines. A tab looks like spaces, so it is quoted if one of the lines on the other side differs only in white space.
func (st style) texts(lines, others []string) []string {
	words := func(line string) string { return strings.Join(strings.Fields(line), " ") }
	similar := map[string]bool{}
	for _, line := range others {
		similar[words(line)] = true
	}
	texts := make([]string, len(lines))
	for i, line := range lines {
		text := strings.TrimSuffix(line, "\n")
		if st.quote && st.crlf {
			text = strings.TrimSuffix(text, "\r")
		}
		if st.quote && (needsQuotes(text) || (strings.Contains(text, "\t") && similar[words(text)])) {
			text = quote(text)
		}
		texts[i] = text
	}
	return texts
}
