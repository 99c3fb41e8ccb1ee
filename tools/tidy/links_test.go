package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Released programs and alert rules print links into the manual on the main branch, and they cannot
// be changed afterwards. Each file in testdata/links lists the links of one release.
func TestReleasedLinksWork(t *testing.T) {
	links := releasedLinks(t)
	if len(links) == 0 {
		t.Fatal("testdata/links lists no link")
	}
	for _, link := range links {
		name, anchor, _ := strings.Cut(link, "#")
		page, err := os.ReadFile(filepath.Join("..", "..", name))
		if err != nil {
			t.Errorf("a release links to %s: %v", link, err)
			continue
		}
		headings := anchors(codeBlock.ReplaceAllString(string(page), ""))
		if anchor != "" && !headings[anchor] {
			t.Errorf("a release links to %s, but the page has no such heading", link)
		}
	}
}

// releasedLinks returns the lines of all files in testdata/links, except comments and empty lines.
func releasedLinks(t *testing.T) []string {
	t.Helper()
	lists, err := filepath.Glob("testdata/links/*.txt")
	if err != nil {
		t.Fatal(err)
	}
	var links []string
	for _, list := range lists {
		text, err := os.ReadFile(list)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			line = strings.TrimSpace(line)
			if line != "" && !strings.HasPrefix(line, "#") {
				links = append(links, line)
			}
		}
	}
	return links
}
