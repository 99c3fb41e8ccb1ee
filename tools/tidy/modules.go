package main

import (
	"go/version"
	"path"
	"regexp"
	"strings"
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

// builderImage matches the tag of Go's image, which names a release or a series.
var builderImage = regexp.MustCompile(`\bgolang:(\d+(?:\.\d+)+)`)

// checkBuilder compares the image that compiles Kvorum with the go line. It cannot download a newer toolchain.
func checkBuilder(t *tree, report func(string, string, ...any)) {
	var needed string
	for _, f := range t.files {
		if f.path == "go.work" {
			needed = first(goLine.FindSubmatch(f.content))
		}
	}
	for _, f := range t.files {
		tags := builderImage.FindAllSubmatch(f.content, -1)
		if len(tags) == 0 && (f.path == "deploy/Dockerfile" || f.path == "docker-compose.yml") {
			report(f.path, "names no builder image with a version of Go")
		}
		for _, tag := range tags {
			has := string(tag[1])
			if strings.Count(has, ".") == 1 {
				has += ".0" // a machine may have pulled the series at its first release
			}
			if !f.test && version.Compare("go"+has, "go"+needed) < 0 {
				report(f.path, "%s may be older than go %s, which go.work requires", tag[0], needed)
			}
		}
	}
}

func first(match [][]byte) string {
	if len(match) < 2 {
		return ""
	}
	return string(match[1])
}
