package main

import (
	"fmt"
	"path"
	"regexp"
	"strings"
)

const index = "docs/README.md"

// titledLink matches the text and the path of a relative link.
var titledLink = regexp.MustCompile(`\[([^\]]+)\]\(([^)#:\s]+)[#)]`)

// navigation returns the setting nav, from the text of the index. Its headings of level 2 become tabs, and
// those of level 3 groups. A page is listed where the index first links to it, with the text of that link
// as its title. Two pages cannot have the same title.
func navigation(text string) (string, error) {
	var nav strings.Builder
	listed, titled := map[string]bool{}, map[string]string{}
	nav.WriteString("nav = [\n")
	for _, tab := range strings.Split(text, "\n## ")[1:] {
		for i, group := range strings.Split(tab, "\n### ") {
			heading, body, _ := strings.Cut(group, "\n")
			fmt.Fprintf(&nav, "{ %q = [\n", heading)
			for _, link := range titledLink.FindAllStringSubmatch(body, -1) {
				name, title := path.Join(path.Dir(index), link[2]), linkTitle(link[1])
				if listed[name] {
					continue
				}
				if other, taken := titled[title]; taken {
					return "", fmt.Errorf("%s calls both %s and %s %q", index, other, name, title)
				}
				listed[name], titled[title] = true, name
				fmt.Fprintf(&nav, "{ %q = %q },\n", title, name)
			}
			if i > 0 {
				nav.WriteString("] },\n")
			}
		}
		nav.WriteString("] },\n")
	}
	fmt.Fprintf(&nav, "{ Index = %q },\n]\n", index)
	return nav.String(), nil
}

// linkTitle returns the text of a link on one line, without backquotes, and with a capital unless it begins with code.
func linkTitle(text string) string {
	text = strings.Join(strings.Fields(text), " ")
	if text != "" && 'a' <= text[0] && text[0] <= 'z' {
		text = strings.ToUpper(text[:1]) + text[1:]
	}
	return strings.ReplaceAll(text, "`", "")
}
