package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// An entry whose file has moved or gone would exempt a new file of that name from the linter.
func TestFilesExemptFromLintExist(t *testing.T) {
	_, list, _ := strings.Cut(string(must.ReadFile(t, "../../.golangci.yml")), "Add no other.\n")
	entry := regexp.MustCompile(`^      - {linters: \*all-but-vet, path: '\^([\w/-]+)/\(([\w|]+)\)\\\.go\$'}$`)
	for line := range strings.SplitSeq(strings.TrimSuffix(list, "\n"), "\n") {
		match := entry.FindStringSubmatch(line)
		if match == nil {
			t.Fatalf("%q does not list the files of one folder", line)
		}
		for name := range strings.SplitSeq(match[2], "|") {
			if _, err := os.Stat(filepath.Join("../..", match[1], name+".go")); err != nil {
				t.Errorf("correct its entry in .golangci.yml: %v", err)
			}
		}
	}
}
