package manual

import (
	"regexp"
	"strings"
)

// block is an sh or console block of a page.
type block struct {
	line     int
	heading  string   // the last one above the block
	machines []string // none: admin
	terminal string   // empty: the main one
	script   string   // of an sh block
	steps    []step   // of a console block
}

// step is a command with its output. Without a command, it is more output of the last one.
type step struct{ command, output string }

// interrupt is the command that stands for Ctrl-C.
const interrupt = "^C"

var (
	placeLine    = regexp.MustCompile(`^# (On|In) .*:\n`)
	machineName  = regexp.MustCompile(`\b(admin|[a-z]+-\d)\b`)
	terminalName = regexp.MustCompile(`terminal [2-9]`)
)

// parsePage returns the blocks of a page that have commands.
func parsePage(text string) []block {
	var blocks []block
	var heading, language, content string
	number, start := 0, 0
	for line := range strings.Lines(text) {
		number++
		info, isFence := strings.CutPrefix(strings.TrimRight(line, "\n"), "```")
		switch {
		case isFence && start == 0:
			start, language, content = number, info, ""
		case isFence:
			if language == "sh" || language == "console" {
				b := parseBlock(language, content)
				b.line, b.heading = start, heading
				blocks = append(blocks, b)
			}
			start = 0
		case start > 0:
			content += line
		case strings.HasPrefix(line, "#"):
			heading = strings.TrimSpace(strings.TrimLeft(line, "#"))
		}
	}
	return blocks
}

func parseBlock(language, content string) block {
	place := placeLine.FindString(content)
	content = content[len(place):]
	b := block{machines: machineName.FindAllString(place, -1), terminal: terminalName.FindString(place)}
	if language == "sh" {
		b.script = content
		return b
	}
	continued := false
	for line := range strings.Lines(content) {
		command, isCommand := strings.CutPrefix(line, "$ ")
		switch {
		case continued:
			b.steps[len(b.steps)-1].command += line
		case isCommand:
			b.steps = append(b.steps, step{command: command})
		case line == interrupt+"\n":
			b.steps = append(b.steps, step{command: interrupt})
		case len(b.steps) == 0:
			b.steps = append(b.steps, step{output: line})
		default:
			b.steps[len(b.steps)-1].output += line
		}
		continued = (continued || isCommand) && strings.HasSuffix(line, "\\\n")
	}
	return b
}
