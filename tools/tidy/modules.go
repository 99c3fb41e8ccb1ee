package main

import (
	"path"
	"regexp"
)

// apart are the modules beside the product's: what they require would otherwise
// decide the versions that are shipped, and that users of the client get.
var apart = map[string]bool{"tools/bench/go.mod": true, "tools/dist/go.mod": true, "tests/external/go.mod": true, "tests/kubernetes/go.mod": true}

var (
	goLine      = regexp.MustCompile(`(?m)^go (\S+)$`)
	useLine     = regexp.MustCompile(`(?m)^(?:use\s+|\t)(\.\S*)$`)
	replaceLine = regexp.MustCompile(`(?m)^(?:replace|exclude)\b`)
)

func checkModules(t *tree, report func(string, string, ...any)) {
	var workspace string
	for _, f := range t.files {
		if f.path != "go.work" {
			continue
		}
		workspace = first(goLine.FindSubmatch(f.content))
		for _, m := range useLine.FindAllSubmatch(f.content, -1) {
			if dir := string(m[1]); dir != "." {
				report(f.path, "uses %s: only the module at the top belongs to the workspace", dir)
			}
		}
	}
	for _, f := range t.files {
		if path.Base(f.path) != "go.mod" {
			continue
		}
		if f.path != "go.mod" && !apart[f.path] {
			report(f.path, "is a module of its own: its packages belong to the one at the top")
		}
		if f.path == "go.mod" && replaceLine.Match(f.content) {
			report(f.path, "replaces or excludes a module, which go install refuses in a module that it gets")
		}
		if v := first(goLine.FindSubmatch(f.content)); v != workspace {
			report(f.path, "go %s, but go.work says go %s", v, workspace)
		}
	}
}

func first(match [][]byte) string {
	if len(match) < 2 {
		return ""
	}
	return string(match[1])
}
