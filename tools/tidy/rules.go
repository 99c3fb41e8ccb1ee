package main

import (
	"bytes"
	"go/ast"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Limits of files.
const (
	maxLines = 500
	maxBytes = 256 << 10
)

// rules are all rules of this repository.
var rules = []rule{
	{"placement", "a package's path says who may use it", checkPlacement},
	{"layers", "imports point down, so a package can be understood without those above it; programs meet on the wire only", checkLayers},
	{"dependencies", "the core stays testable without the world, the client cheap, and our own clients within the public protocol", checkDependencies},
	{"homes", "a dependency with one home can be replaced there, and nothing that runs in production depends on a tool", checkHomes},
	{"core", "the core is simulated: the same inputs must give the same outputs, so time, chance and I/O come in as arguments", checkCore},
	{"modules", "whoever gets the client or a program by its path and a version gets all of it, and pays for nothing else", checkModules},
	{"builder", "docker compose up compiles in that image, and no test without Docker would notice that it cannot", checkBuilder},
	{"public", "users should find only what is meant for them", checkPublic},
	{"lines", "a file that nobody reads in one sitting is two files", checkLines},
	{"bytes", "a clone carries every large file for ever; generate it or publish it elsewhere", checkBytes},
	{"init", "what runs at import cannot be ordered, configured or tested", checkInit},
	{"docs", "the package comment is where a reader begins: what it is for, what it guarantees, what it does not", checkDocs},
	{"names", "a package is a noun of the field; a grab bag has no reason to refuse anything", checkNames},
	{"unique", "a package's name alone should say which one is meant, in code, comments and stack traces", checkUniqueNames},
	{"paths", "the repository stands alone: a path of somebody's machine means nothing to its reader", checkPaths},
	{"links", "a link that leads nowhere is worse than none", checkLinks},
	{"version", "every way of building and installing must report the same release", checkVersion},
	{"license", "nobody may use what has no license", checkLicense},
}

// releasedSchema cannot be split: users generate code from it, and its messages would move to
// other files and classes there. New messages go into other files.
const releasedSchema = "libs/api/kvpb/kv.proto"

func checkLines(t *tree, report func(string, string, ...any)) {
	texts := []string{".go", ".md", ".proto", ".c", ".yml"}
	for _, f := range t.files {
		if n := f.lines(); n > maxLines && !f.generated && f.path != releasedSchema && slices.Contains(texts, path.Ext(f.path)) {
			report(f.path, "%d lines, at most %d are allowed", n, maxLines)
		}
	}
}

func checkBytes(t *tree, report func(string, string, ...any)) {
	for _, f := range t.files {
		if n := len(f.content); n > maxBytes {
			report(f.path, "%d bytes, at most %d are allowed", n, maxBytes)
		}
	}
}

func checkInit(t *tree, report func(string, string, ...any)) {
	t.goFiles(func(f file) {
		for _, d := range f.syntax.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && fn.Recv == nil && fn.Name.Name == "init" && !f.generated {
				report(f.path, "func init")
			}
		}
	})
}

func checkDocs(t *tree, report func(string, string, ...any)) {
	documented := map[string]bool{} // by folder; of generated code the .proto tells
	t.goFiles(func(f file) {
		if !f.test && !f.generated {
			dir := path.Dir(f.path)
			documented[dir] = documented[dir] || f.syntax.Doc.Text() != ""
		}
	})
	for dir, ok := range documented {
		if !ok {
			report(dir, "the package has no comment")
		}
	}
}

func checkNames(t *tree, report func(string, string, ...any)) {
	refused := []string{"util", "utils", "common", "helper", "helpers", "types", "misc", "shared"}
	t.goFiles(func(f file) {
		if name := f.syntax.Name.Name; slices.Contains(refused, name) {
			report(f.path, "a package called %s", name)
		}
	})
}

// checkUniqueNames exempts programs, tests, the suites and their helpers below tests, and the testkit that any library may have.
func checkUniqueNames(t *tree, report func(string, string, ...any)) {
	dirs := map[string][]string{} // by the package's name
	t.goFiles(func(f file) {
		name, dir := f.syntax.Name.Name, path.Dir(f.path)
		if f.test || name == "main" || name == "testkit" || within(dir, "tests") || slices.Contains(dirs[name], dir) {
			return
		}
		dirs[name] = append(dirs[name], dir)
		if first := dirs[name][0]; first != dir {
			report(dir, "a second package called %s, after %s: rename or merge one of them", name, first)
		}
	})
}

// outsidePath matches absolute paths below people's folders.
var outsidePath = regexp.MustCompile(`(?:^|[^\w.:/@-])/(?:home|work|Users)/\w`)

func checkPaths(t *tree, report func(string, string, ...any)) {
	for _, f := range t.files {
		if m := outsidePath.Find(f.content); m != nil && !bytes.Contains(f.content, []byte{0}) {
			report(f.path, "mentions %q", strings.TrimSpace(string(m)))
		}
	}
}

func checkLicense(t *tree, report func(string, string, ...any)) {
	for _, f := range t.files {
		if f.path == "LICENSE" && bytes.Contains(f.content, []byte("Apache License")) {
			return
		}
	}
	report("LICENSE", "is not there or is not the Apache License")
}
