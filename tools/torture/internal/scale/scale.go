// Package scale builds Kvorum with short lifetimes and small size thresholds, so that a soak
// test crosses in minutes what a cluster crosses in a month.
//
// thresholds.txt lists the constants and their soak values. They are replaced through an
// overlay of "go build", so the product has no hooks for it and the checkout does not change.
package scale

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

//go:embed thresholds.txt
var table string

// threshold names a package-level constant.
type threshold struct{ dir, name string }

// thresholds maps every listed constant to its soak value, or to "" if it keeps its own.
func thresholds(table string) map[threshold]string {
	all := map[threshold]string{}
	for line := range strings.Lines(table) {
		line, _, _ = strings.Cut(line, "#")
		names, value, _ := strings.Cut(line, "=")
		fields := strings.Fields(names)
		for i := 1; i < len(fields); i++ {
			all[threshold{fields[0], fields[i]}] = strings.TrimSpace(value)
		}
	}
	return all
}

// Overlay writes scaled copies of the sources below root into out, and returns the file for
// "go build -overlay". It fails if a listed constant does not exist.
func Overlay(root, out string) (string, error) { return overlay(root, out, thresholds(table)) }

func overlay(root, out string, wanted map[threshold]string) (string, error) {
	replace := map[string]string{}
	found := map[threshold]bool{}
	err := walk(root, func(f sourceFile) error {
		scaled := f.text
		for _, c := range slices.Backward(f.constants) { // so that earlier offsets stay valid
			found[c.threshold] = true
			if value := wanted[c.threshold]; value != "" {
				scaled = scaled[:c.start] + value + scaled[c.end:]
			}
		}
		if scaled == f.text {
			return nil
		}
		name := filepath.Join(out, fmt.Sprintf("scaled-%d.go.txt", len(replace)))
		replace[f.path] = name
		return os.WriteFile(name, []byte(scaled), 0o600)
	})
	if err != nil {
		return "", err
	}
	for t := range wanted {
		if !found[t] {
			return "", fmt.Errorf("%s has no constant %s: update tools/torture/internal/scale/thresholds.txt", t.dir, t.name)
		}
	}
	text, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return "", err
	}
	name := filepath.Join(out, "overlay.json")
	return name, os.WriteFile(name, text, 0o600)
}

type sourceFile struct {
	path, text string
	constants  []constant
}

// constant is a declaration with the byte offsets of its value.
type constant struct {
	threshold
	start, end int
}

// productDirs contain the code of the programs that ship.
var productDirs = []string{"internal", "libs", "services", "tools/kvorum"}

// walk visits the product's source files.
func walk(root string, visit func(sourceFile) error) error {
	for _, top := range productDirs {
		err := filepath.WalkDir(filepath.Join(root, top), func(path string, _ os.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			f, err := parse(root, path)
			if err != nil {
				return err
			}
			return visit(f)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func parse(root, path string) (sourceFile, error) {
	dir, err := filepath.Rel(root, filepath.Dir(path))
	if err != nil {
		return sourceFile{}, err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return sourceFile{}, err
	}
	syntax, err := parser.ParseFile(token.NewFileSet(), path, text, parser.SkipObjectResolution)
	if err != nil {
		return sourceFile{}, err
	}
	f := sourceFile{path: path, text: string(text)}
	for _, d := range syntax.Decls {
		decl, ok := d.(*ast.GenDecl)
		if !ok || decl.Tok != token.CONST {
			continue
		}
		for _, s := range decl.Specs {
			spec := s.(*ast.ValueSpec)
			for i, v := range spec.Values {
				f.constants = append(f.constants, constant{threshold{dir, spec.Names[i].Name}, int(v.Pos() - syntax.FileStart), int(v.End() - syntax.FileStart)})
			}
		}
	}
	return f, nil
}
