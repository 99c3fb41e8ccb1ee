package main

import "testing"

func TestNavigation(t *testing.T) {
	const text = "# Manual\n## Start\n[home](../README.md#top), [web](https://example.com)\n" +
		"## Operate\n### Install\n[again](../README.md), [two\n  lines](a.md)\n### Watch\n[`top`](b/c.md)\n"
	const want = `nav = [
{ "Start" = [
{ "Home" = "README.md" },
] },
{ "Operate" = [
{ "Install" = [
{ "Two lines" = "docs/a.md" },
] },
{ "Watch" = [
{ "top" = "docs/b/c.md" },
] },
] },
{ Index = "docs/README.md" },
]
`
	if nav, err := navigation(text); err != nil || nav != want {
		t.Errorf("got %s, %v\nwant %s", nav, err, want)
	}
	if _, err := navigation(text + "[Home](other.md)"); err == nil {
		t.Error("two pages with one title were accepted")
	}
}
