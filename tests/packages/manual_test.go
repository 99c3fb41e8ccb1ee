package packages

import (
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// manual is docs/install/machines.md: the commands below each heading.
type manual map[string][]string

// readManual takes each indented block as one script.
func readManual(t *testing.T) manual { return must.CodeBlocks(t, "../../docs/install/machines.md") }

// scripts are the blocks below a heading, of which there must be as many as the caller knows.
func (m manual) scripts(t *testing.T, heading string, number int) []string {
	t.Helper()
	if len(m[heading]) != number {
		t.Fatalf("docs/install/machines.md has %d blocks of commands below %q, and this test knows %d", len(m[heading]), heading, number)
	}
	return m[heading]
}
