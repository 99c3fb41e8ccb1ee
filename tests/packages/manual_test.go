package packages

import (
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// manual is a page of the manual: the commands below each heading.
type manual map[string][]string

// readManual takes each indented block and each sh block as one script.
func readManual(t *testing.T, page string) manual {
	t.Helper()
	path := "../../docs/" + page
	m := manual(must.CodeBlocks(t, path))
	fenced := regexp.MustCompile("(?s)```sh\n(.*?)```")
	for section := range strings.SplitSeq(string(must.ReadFile(t, path)), "\n## ") {
		heading, _, _ := strings.Cut(section, "\n")
		for _, block := range fenced.FindAllStringSubmatch(section, -1) {
			m[heading] = append(m[heading], block[1])
		}
	}
	return m
}

// scripts are the blocks below a heading, of which there must be as many as the caller knows.
func (m manual) scripts(t *testing.T, heading string, number int) []string {
	t.Helper()
	if len(m[heading]) != number {
		t.Fatalf("the page has %d blocks of commands below %q, and this test knows %d", len(m[heading]), heading, number)
	}
	return m[heading]
}
