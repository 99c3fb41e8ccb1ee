package main

import (
	"fmt"
	"go/token"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// mayGrow matches the packages of libs that are meant for users or for tests. The others are the
// implementation, which is public only because releases have promised its names.
var mayGrow = regexp.MustCompile(`^libs/(api|client|kvorumtest|sim|check|core/mutant|core/bus/(bustest|membus)|core/store/(storetest|memstore))(/|$)`)

// implementationNames returns the exported names of the implementation as PACKAGE.Name and PACKAGE.Type.Member,
// apart from generated ones.
func implementationNames(public []*packages.Package) map[string]bool {
	names := map[string]bool{}
	for _, p := range public {
		dir := strings.TrimPrefix(p.PkgPath, p.Module.Path+"/")
		if !strings.HasPrefix(dir, "libs/") || mayGrow.MatchString(dir) {
			continue
		}
		add := func(prefix string, o types.Object) {
			if o.Exported() && !strings.HasSuffix(p.Fset.Position(o.Pos()).Filename, ".pb.go") {
				names[prefix+o.Name()] = true
			}
		}
		for _, name := range p.Types.Scope().Names() {
			o := p.Types.Scope().Lookup(name)
			add(dir+".", o)
			if _, isType := o.(*types.TypeName); isType && token.IsExported(name) {
				for _, member := range members(o.Type()) {
					add(dir+"."+name+".", member)
				}
			}
		}
	}
	return names
}

// members returns the methods and fields of a type, also promoted ones and those behind an alias.
func members(t types.Type) []types.Object {
	all := fields(t, map[types.Type]bool{})
	if !types.IsInterface(t) {
		t = types.NewPointer(t)
	}
	for method := range types.NewMethodSet(t).Methods() {
		all = append(all, method.Obj())
	}
	return all
}

func fields(t types.Type, seen map[types.Type]bool) (all []types.Object) {
	if pointer, ok := t.Underlying().(*types.Pointer); ok {
		t = pointer.Elem()
	}
	s, ok := t.Underlying().(*types.Struct)
	if !ok || seen[s] {
		return nil
	}
	seen[s] = true
	for field := range s.Fields() {
		all = append(all, field)
		if field.Embedded() {
			all = append(all, fields(field.Type(), seen)...)
		}
	}
	return all
}

// refusedAdditions compares the names of two trees with a list of allowed additions. Each of its lines has a
// name and a reason. The name of a type allows its members too.
func refusedAdditions(old, current map[string]bool, list string) (problems []string) {
	allowed := map[string]bool{}
	for line := range strings.Lines(list) {
		words := strings.Fields(line)
		switch {
		case len(words) == 0 || words[0] == "#":
		case len(words) == 1:
			problems = append(problems, fmt.Sprintf("%s: %s gives no reason", words[0], allowedFile))
		case old[words[0]] || !current[words[0]]:
			problems = append(problems, fmt.Sprintf("%s: not a new name: remove it from %s", words[0], allowedFile))
		default:
			allowed[words[0]] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(current)) {
		owner := name[:strings.LastIndexByte(name, '.')]
		if !old[name] && !allowed[name] && !allowed[owner] {
			problems = append(problems, fmt.Sprintf("%s: a new name of the implementation: move it below internal, or give the reason in %s", name, allowedFile))
		}
	}
	return problems
}
