package shell

import (
	"os"
	"strings"
)

// Split returns the words of an unfinished command line, without their quotes. The last word is the one being typed, and is empty
// after a space. open is the quote character that is still open in the last word, or 0. In the other words, Split expands
// exported variables and a leading ~/, unless the word has single quotes or backslashes. No command is run.
func Split(line string) (words []string, open byte) {
	var word []byte
	started, literal := false, false
	for i := 0; i < len(line); i++ {
		c := line[i]
		if open == 0 && (c == ' ' || c == '\t' || c == '\n') {
			if started {
				words = append(words, expand(string(word), literal))
			}
			word, started, literal = nil, false, false
			continue
		}
		started, literal = true, literal || c == '\'' || c == '\\'
		switch {
		case open != 0 && c == open:
			open = 0
		case open == 0 && (c == '\'' || c == '"'):
			open = c
		case c == '\\' && open != '\'' && i+1 == len(line):
		case c == '\\' && (open == 0 || (open == '"' && strings.IndexByte("\"\\$`", line[i+1]) >= 0)):
			i++
			word = append(word, line[i])
		default:
			word = append(word, c)
		}
	}
	return append(words, string(word)), open
}

func expand(word string, literal bool) string {
	if literal {
		return word
	}
	if strings.HasPrefix(word, "~/") {
		word = "$HOME" + word[1:]
	}
	return os.ExpandEnv(word)
}

// Continue escapes printable text so that it can be typed in bash inside the quote character open, or outside quotes if open is
// 0.
func Continue(text string, open byte) string {
	switch open {
	case '\'':
		return strings.ReplaceAll(text, "'", `'\''`)
	case '"':
		return strings.NewReplacer(`"`, `\"`, `\`, `\\`, "$", `\$`, "`", "\\`", "!", `"\!"`).Replace(text)
	}
	var out strings.Builder
	for _, r := range text {
		if strings.ContainsRune(" !\"#$&'()*;<>?[\\]^`{|}~", r) {
			out.WriteByte('\\')
		}
		out.WriteRune(r)
	}
	return out.String()
}
