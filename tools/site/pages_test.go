package main

import (
	"maps"
	"testing"
	"testing/fstest"
)

func TestCollect(t *testing.T) {
	repository := fstest.MapFS{}
	for name, content := range map[string]string{
		"README.md":           "[index](docs/README.md#start) ![picture](a.svg) [web](https://example.com)\n```\n[code](none.md)\n```\n",
		"a.svg":               "<svg>](x)</svg>",
		"docs/README.md":      "# Manual\n## Start\n[home](../README.md#top), [file](../main.go)\n## More\n[home](../README.md), [folder](notes/)\n",
		"docs/notes/first.md": "# First\n```json Label\n```\n",
		"docs/notes/data.txt": "not linked",
		"docs/unreachable.md": "# Unreachable\n",
		"main.go":             "f[0](none)\n",
	} {
		repository[name] = &fstest.MapFile{Data: []byte(content)}
	}
	want := map[string]string{
		"README.md":            string(repository["README.md"].Data),
		"a.svg":                "<svg>](x)</svg>",
		"docs/README.md":       "# Manual\n## Start\n[home](../README.md#top), [file](../main.go.md)\n## More\n[home](../README.md), [folder](notes/README.md)\n",
		"docs/notes/README.md": notSearched + "# docs/notes\n\n- `data.txt`\n- [First](first.md)\n",
		"docs/notes/first.md":  "# First\n```json\n```\n",
		"main.go.md":           notSearched + "# main.go\n\n```go\nf[0](none)\n```\n",
	}
	pages, err := collect(repository)
	if err != nil || !maps.Equal(pages, want) {
		t.Fatalf("got %q, %v\nwant %q", pages, err, want)
	}
	delete(repository, "main.go")
	if _, err := collect(repository); err == nil {
		t.Error("a broken link was accepted")
	}
}

func TestDecisionsAreNotSearched(t *testing.T) {
	const name = decisions + "0001-a-choice.md"
	pages, err := collect(fstest.MapFS{home: {Data: []byte("[why](" + name + ")\n")}, name: {Data: []byte("# A choice\n")}})
	if err != nil {
		t.Fatal(err)
	}
	if want := notSearched + "# A choice\n"; pages[name] != want {
		t.Errorf("the page is %q, want %q", pages[name], want)
	}
}
