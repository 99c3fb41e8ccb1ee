package main

import (
	"path"
	"regexp"
	"strconv"
	"strings"
)

var (
	markdownLink = regexp.MustCompile(`\]\(([^)#\s]*)(?:#([^)]*))?\)`)
	codeBlock    = regexp.MustCompile("(?ms)^```.*?^```")
	heading      = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor  = regexp.MustCompile(`[^\pL\pN _-]`)
)

// checkLinks requires the file of every relative link, and the heading if it names one of a page.
func checkLinks(t *tree, report func(string, string, ...any)) {
	pages := map[string]string{}
	for _, f := range t.files {
		if path.Ext(f.path) == ".md" {
			pages[f.path] = codeBlock.ReplaceAllString(string(f.content), "")
		}
	}
	for from, text := range pages {
		for _, m := range markdownLink.FindAllStringSubmatch(text, -1) {
			link, anchor, target := m[1], m[2], from
			if link != "" {
				target = path.Join(path.Dir(from), link)
			}
			switch page, isPage := pages[target]; {
			case strings.Contains(strings.Split(link, "/")[0], ":"): // a URL
			case !t.paths[target]:
				report(from, "links to %s, which does not exist", link)
			case isPage && anchor != "" && !anchors(page)[anchor]:
				report(from, "links to %s#%s, which is no heading there", link, anchor)
			}
		}
	}
}

// anchors are those that GitHub gives the headings of a page.
func anchors(page string) map[string]bool {
	all := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(page, -1) {
		base := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")
		anchor := base
		for n := 1; all[anchor]; n++ {
			anchor = base + "-" + strconv.Itoa(n)
		}
		all[anchor] = true
	}
	return all
}
