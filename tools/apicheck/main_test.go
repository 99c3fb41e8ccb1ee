package main

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func module(t *testing.T, files map[string]string) string {
	t.Helper()
	tree := fstest.MapFS{"go.mod": {Data: []byte("module m\n\ngo 1.26\n")}, allowedFile: {}}
	for name, text := range files {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestIncompatible(t *testing.T) {
	const user = `package user; import "m/store"; func Use(store.Kept) {}`
	old := module(t, map[string]string{
		"libs/api/a.go": `package api; const Subject, Limit = "a", 1`,
		"user/u.go":     user,
		"store/s.go": `package store
			const Help = "old"
			type Kept struct{ A int }
			func (Kept) M() {}
			type Changed struct{ A, B int }
			func (Changed) M() {}
			func Open(Kept) {}
			func Removed() {}`,
		"store/config.go":          `package store; import "m/internal/flags"; type Config struct{ Moved, Retyped flags.Hub }`,
		"internal/flags/f.go":      `package flags; type Hub struct{ A int }`,
		"store/internal/gone/g.go": `package gone; func F() {}`,
	})
	current := module(t, map[string]string{
		"libs/api/a.go": `package api; const Subject, Limit = "b", 2`,
		"user/u.go":     user,
		"store/s.go": `package store
			import "m/store/internal/moved"
			const Help = "new"
			type Kept = moved.Renamed
			type Changed = moved.Changed
			func Open(Kept) {}`,
		"store/config.go":           `package store; import "m/internal/group/flags"; type Config struct{ Moved flags.Hub; Retyped int }`,
		"internal/group/flags/f.go": `package flags; type Hub struct{ A int }`,
		"store/internal/moved/m.go": `package moved
			type Renamed struct{ A, Added int }
			func (Renamed) M() {}
			type Changed struct{ A int }`,
	})
	got, err := check(old, current)
	want := []string{
		`./libs/api.Subject: value changed from "a" to "b"`,
		"./store.Changed.B: removed",
		"./store.Changed.M: removed",
		"./store.Config.Retyped: changed from m/internal/flags.Hub to int",
		"./store.Removed: removed",
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v\nwant %q", got, err, want)
	}
	if _, err := check(old, module(t, map[string]string{"a.go": "package a; var _ = missing"})); err == nil {
		t.Error("a tree that does not compile was accepted")
	}
}

func TestNewNamesOfTheImplementation(t *testing.T) {
	old := module(t, map[string]string{
		"libs/api/a.go":   `package api; const Old = 1`,
		"libs/store/s.go": `package store; type Moved struct{ A int }; type Kept struct{ A int }`,
	})
	current := module(t, map[string]string{
		"libs/api/a.go": `package api; const Old, New = 1, 2`,
		"libs/store/s.go": `package store
			import "m/libs/store/internal/part"
			type Moved = part.Moved
			type Kept struct{ A, Field int; inner }
			type inner struct{ Promoted int }
			func (*Kept) Method() {}
			func Function() {}
			type Allowed struct{ A int }`,
		"libs/store/s.pb.go":            `package store; type Generated struct{ A int }`,
		"libs/store/internal/part/p.go": `package part; type Moved struct{ A int }; func (Moved) BehindAlias() {}; func Hidden() {}`,
		"libs/sim/s.go":                 `package sim; func ForTests() {}`,
		allowedFile:                     "# a comment\nlibs/store.Allowed a reason\nlibs/store.Function\nlibs/store.Kept was released\n",
	})
	got, err := check(old, current)
	for i := range got {
		got[i], _, _ = strings.Cut(strings.TrimPrefix(got[i], "libs/store."), ":")
	}
	want := []string{"Function", "Kept", "Function", "Kept.Field", "Kept.Method", "Kept.Promoted", "Moved.BehindAlias"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v\nwant %q", got, err, want)
	}
}
