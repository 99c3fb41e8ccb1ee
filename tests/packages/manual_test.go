package packages

import (
	"os"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/must"
)

// manual is docs/install/machines.md: the commands below each heading.
type manual map[string][]string

// readManual takes each indented block as one script.
func readManual(t *testing.T) manual {
	text, err := os.ReadFile("../../docs/install/machines.md")
	must.OK(t, err)
	m := manual{}
	var heading string
	block := false
	for line := range strings.Lines(string(text)) {
		code, isCode := strings.CutPrefix(line, "    ")
		switch {
		case isCode && block:
			last := len(m[heading]) - 1
			m[heading][last] += code
		case isCode:
			m[heading] = append(m[heading], code)
		case strings.HasPrefix(line, "#"):
			heading = strings.TrimSpace(strings.TrimLeft(line, "#"))
		}
		block = isCode
	}
	return m
}

// scripts are the blocks below a heading, of which there must be as many as the caller knows.
func (m manual) scripts(t *testing.T, heading string, number int) []string {
	t.Helper()
	if len(m[heading]) != number {
		t.Fatalf("docs/install/machines.md has %d blocks of commands below %q, and this test knows %d", len(m[heading]), heading, number)
	}
	return m[heading]
}
