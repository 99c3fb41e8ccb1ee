package main

import (
	"bytes"
	"fmt"
	"regexp"
)

const versionFile = "internal/svc/version.go"

var versionConstant = regexp.MustCompile(`(?m)^const release = "(.+)"$`)

// versionCopies are the files that cannot read versionFile, with the text that each must contain.
var versionCopies = map[string]string{
	"CHANGELOG.md":                       "\n## %s\n",
	"deploy/Dockerfile":                  "image.version=${VERSION:-%s}",
	"deploy/kubernetes/chart/Chart.yaml": "\nversion: %[1]s\nappVersion: %[1]s\n",
	"libs/typescript/package.json":       "\n  \"version\": \"%s\",\n",
	"libs/typescript/package-lock.json":  "\n  \"version\": \"%s\",\n",
	"libs/python/pyproject.toml":         "\nversion = \"%s\"\n",
}

func checkVersion(t *tree, report func(string, string, ...any)) {
	var version []byte
	for _, f := range t.files {
		if m := versionConstant.FindSubmatch(f.content); f.path == versionFile && m != nil {
			version = m[1]
		}
	}
	for _, f := range t.files {
		if format, ok := versionCopies[f.path]; ok {
			if want := fmt.Appendf(nil, format, version); !bytes.Contains(f.content, want) {
				report(f.path, "does not have the version of %s: want %q", versionFile, want)
			}
		}
	}
}
