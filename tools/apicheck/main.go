// Command apicheck compares the exported Go API of two source trees with apidiff, and
// fails if a program that compiles against the old one could fail against the new one.
// It also fails if the implementation in libs exports a new name that allowed.txt does not list.
//
//	apicheck OLD NEW
//
// Unlike the apidiff command, it follows a type that has moved to another package and
// left an alias, and an internal package that has moved. It is a module of its own,
// so that the product does not require its dependencies.
package main

import (
	"errors"
	"fmt"
	"go/token"
	"go/types"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: apicheck OLD NEW")
		os.Exit(2)
	}
	changes, err := check(os.Args[1], os.Args[2])
	if err == nil && len(changes) > 0 {
		err = fmt.Errorf("refused changes:\n%s", strings.Join(changes, "\n"))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "apicheck:", err)
		os.Exit(1)
	}
}

// Limits, versions and help texts may change. The text constants of libs/api are the
// protocol's subjects and headers, and may not.
var protocolText = regexp.MustCompile(`^\./libs/api[./].*: value changed from "`)

// allowedFile is in the new tree.
const allowedFile = "tools/apicheck/allowed.txt"

func check(oldDir, newDir string) ([]string, error) {
	old, err := load(oldDir)
	if err != nil {
		return nil, err
	}
	current, err := load(newDir)
	if err != nil {
		return nil, err
	}
	allowed, err := os.ReadFile(filepath.Join(newDir, allowedFile))
	if err != nil {
		return nil, err
	}
	additions := refusedAdditions(implementationNames(old), implementationNames(current), string(allowed))
	return append(incompatible(asModule(old), asModule(current)), additions...), nil
}

func incompatible(old, current *apidiff.Module) (changes []string) {
	followAliases(old, current)
	followAliases(current, old) // a type can also take the place of its alias
	followInternalMoves(old, current)
	for _, c := range apidiff.ModuleChanges(old, current).Changes {
		if !c.Compatible && (!strings.Contains(c.Message, ": value changed from ") || protocolText.MatchString(c.Message)) {
			changes = append(changes, c.Message)
		}
	}
	return changes
}

// load returns the packages that another module can import, unless they export nothing.
func load(dir string) ([]*packages.Package, error) {
	all, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedTypes | packages.NeedModule}, "./...")
	if err != nil {
		return nil, err
	}
	if packages.PrintErrors(all) > 0 || len(all) == 0 {
		return nil, errors.New("cannot load the packages in " + dir)
	}
	return slices.DeleteFunc(all, func(p *packages.Package) bool {
		return p.Name == "main" || isInternal(p.PkgPath) || !slices.ContainsFunc(p.Types.Scope().Names(), token.IsExported)
	}), nil
}

func asModule(public []*packages.Package) *apidiff.Module {
	m := &apidiff.Module{}
	for _, p := range public {
		m.Path, m.Packages = p.Module.Path, append(m.Packages, p.Types)
	}
	return m
}

// followAliases gives each moved type its old package and name again. apidiff identifies
// types of other packages by name, so it would report the move and not compare fields and methods.
func followAliases(old, current *apidiff.Module) {
	defined := map[string]bool{}
	for _, p := range old.Packages {
		for _, name := range p.Scope().Names() {
			if t, ok := p.Scope().Lookup(name).(*types.TypeName); ok && !t.IsAlias() {
				defined[p.Path()+"."+name] = true
			}
		}
	}
	for _, p := range current.Packages {
		for _, name := range p.Scope().Names() {
			alias, ok := p.Scope().Lookup(name).(*types.TypeName)
			if !ok || !alias.IsAlias() || !defined[p.Path()+"."+name] {
				continue
			}
			// A target that the old API had as well keeps its name: two types have become one.
			if t, ok := types.Unalias(alias.Type()).(*types.Named); ok && !defined[t.String()] {
				*t.Obj() = *types.NewTypeName(t.Obj().Pos(), p, name, t)
			}
		}
	}
}

func isInternal(path string) bool { return slices.Contains(strings.Split(path, "/"), "internal") }

// followInternalMoves gives the types of a moved internal package their old package again. Users cannot
// import it, so they cannot notice the move. A package has moved if its path is new, and an old one with
// the same last element is no longer imported.
func followInternalMoves(old, current *apidiff.Module) {
	before, after := internalImports(old), internalImports(current)
	for oldPath, oldPackage := range before {
		for newPath, p := range after {
			if after[oldPath] != nil || before[newPath] != nil || path.Base(newPath) != path.Base(oldPath) {
				continue
			}
			for _, name := range p.Scope().Names() {
				if t, ok := p.Scope().Lookup(name).(*types.TypeName); ok && t.Pkg() == p {
					*t = *types.NewTypeName(t.Pos(), oldPackage, name, t.Type())
				}
			}
		}
	}
}

// internalImports returns the internal packages that a module's public packages import, by their paths.
func internalImports(m *apidiff.Module) map[string]*types.Package {
	all := map[string]*types.Package{}
	for _, p := range m.Packages {
		for _, imported := range p.Imports() {
			if isInternal(imported.Path()) {
				all[imported.Path()] = imported
			}
		}
	}
	return all
}
