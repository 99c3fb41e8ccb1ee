package main

import (
	"bytes"
	"go/build"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// test is a test, fuzz target or example in the working tree.
type test struct {
	name        string
	module, dir string // relative to the repository
	tag         string // the build tag that it needs, if any
	oldRelease  bool   // it needs the programs of a release before the previous one
	// These describe its file.
	shortened, parallel, processes, releases, seeds bool
}

// notBuilt is the tag of a test that none of the known tags builds on this system.
const notBuilt = "not built"

const testFunctionPattern = `^func ((Test|Fuzz|Example)[A-Za-z0-9_]*)\(`

var (
	testFunction = regexp.MustCompile(`(?m)` + testFunctionPattern)
	shortens     = regexp.MustCompile(`testing\.Short|harness\.SmallDisk`)
	searches     = regexp.MustCompile(`testseed\.Runs\(`)
	usesReleases = regexp.MustCompile(`harness\.Each(Rolling)?Release\(`)
	usesPrograms = regexp.MustCompile(`harness\.(Main|Start)\(`)
	concurrency  = regexp.MustCompile(`(?m)^\s*go [a-z]|\.Go\(|chan[ <]|AfterFunc|"sync|"unsafe"`)
)

type inventory []test

// findTests reads the tests of all modules below root.
func findTests(root string) (tests inventory, _ error) {
	files := os.DirFS(root)
	err := fs.WalkDir(files, ".", func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && ignored(file):
			return fs.SkipDir
		case !strings.HasSuffix(file, "_test.go"):
			return nil
		}
		source, err := fs.ReadFile(files, file)
		t := test{
			dir: path.Dir(file), module: moduleOf(files, path.Dir(file)), tag: tagOf(filepath.Join(root, file)),
			shortened: shortens.Match(source), processes: usesPrograms.Match(source), seeds: searches.Match(source),
			parallel: bytes.Contains(source, []byte(".Parallel()")), releases: usesReleases.Match(source),
		}
		for _, match := range testFunction.FindAllSubmatchIndex(source, -1) {
			body, _, _ := bytes.Cut(source[match[1]:], []byte("\nfunc "))
			t.name, t.oldRelease = string(source[match[2]:match[3]]), bytes.Contains(body, []byte("harness.OldRelease("))
			tests = append(tests, t)
		}
		return err
	})
	return tests, err
}

func ignored(dir string) bool {
	name := path.Base(dir)
	return dir != "." && (name[0] == '.' || name == "testdata" || name == "node_modules" || within(dir, "bin", "data", "dist"))
}

func moduleOf(files fs.FS, dir string) string {
	for ; dir != "."; dir = path.Dir(dir) {
		if _, err := fs.Stat(files, dir+"/go.mod"); err == nil {
			break
		}
	}
	return dir
}

func tagOf(file string) string {
	for _, tag := range []string{"", "failpoints", "mutants", "apiserver"} {
		system := build.Default
		system.BuildTags = []string{tag}
		if ok, err := system.MatchFile(filepath.Split(file)); ok || err != nil { // go test reports the error
			return tag
		}
	}
	return notBuilt
}

// concurrent reports whether a package or its tests use goroutines, channels, locks or unsafe pointers.
func concurrent(dir string) bool {
	files, _ := filepath.Glob(filepath.Join(dir, "*.go"))
	return slices.ContainsFunc(files, func(file string) bool {
		source, _ := os.ReadFile(file)
		return concurrency.Match(source)
	})
}

func (all inventory) where(ok func(test) bool) inventory { return filter(all, ok) }

func (all inventory) in(dirs ...string) inventory {
	return all.where(func(t test) bool { return slices.Contains(dirs, t.dir) })
}

func (all inventory) dirs() []string { return all.distinct(func(t test) string { return t.dir }) }

// pattern is the value of go test's -run that selects these tests.
func (all inventory) pattern() string {
	return "^(" + strings.Join(all.distinct(func(t test) string { return t.name }), "|") + ")$"
}

func (all inventory) distinct(field func(test) string) (values []string) {
	for _, t := range all {
		values = append(values, field(t))
	}
	slices.Sort(values)
	return slices.Compact(values)
}

func filter[T any](all []T, ok func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !ok(v) })
}

// within reports whether dir is one of the parents, or below one.
func within(dir string, parents ...string) bool {
	return slices.ContainsFunc(parents, func(parent string) bool { return strings.HasPrefix(dir+"/", parent+"/") })
}
