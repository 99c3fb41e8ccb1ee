package confd

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"text/template"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

// store has the template functions that read keys.
type store struct {
	keys keyset.Set
	// asWritten has the keys whose names cleanName has changed, by their original names. So a template can also get
	// /urls/http://a by that name.
	asWritten map[string]client.KeyValue
}

func (s store) lookup(key string) (client.KeyValue, bool) {
	kv, found := s.keys.Get(key)
	if !found {
		kv, found = s.asWritten[key]
	}
	return kv, found
}

type pair struct{ Key, Value string }

// matches is the result of gets. It is a separate type so that reverse ignores it, as confd's reverse does.
type matches []pair

func (s store) functions() template.FuncMap {
	return template.FuncMap{
		"exists": s.exists, "get": s.get, "getv": s.getv, "gets": s.gets, "getvs": s.getvs, "ls": s.ls, "lsdir": s.lsdir,
	}
}

func (s store) exists(key string) bool {
	_, found := s.lookup(key)
	return found
}

func (s store) get(key string) (pair, error) {
	kv, found := s.lookup(key)
	if !found {
		return pair{}, fmt.Errorf("the key %q does not exist, or the resource's keys do not include it", key)
	}
	return pair{key, string(kv.Value)}, nil
}

func (s store) getv(key string, fallback ...string) (string, error) {
	p, err := s.get(key)
	if err != nil && len(fallback) > 0 {
		return fallback[0], nil
	}
	return p.Value, err
}

func (s store) gets(pattern string) (matches, error) {
	kvs, err := keyset.Match(s.keys, "", pattern)
	found := make(matches, len(kvs))
	for i, kv := range kvs {
		found[i] = pair{kv.Key, string(kv.Value)}
	}
	return found, err
}

// getvs sorts by value, not by key.
func (s store) getvs(pattern string) ([]string, error) {
	found, err := s.gets(pattern)
	values := make([]string, len(found))
	for i, p := range found {
		values[i] = p.Value
	}
	slices.Sort(values)
	return values, err
}

// ls includes the name of dir itself if that is a key.
func (s store) ls(dir string) []string {
	keys, dirs := s.children(dir)
	names := slices.Concat(keys, dirs)
	if s.exists(dir) {
		names = append(names, path.Base(dir))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (s store) lsdir(dir string) []string {
	_, dirs := s.children(dir)
	return dirs
}

func (s store) children(dir string) (keys, dirs []string) {
	if dir == "" {
		return nil, nil
	}
	return keyset.Children(s.keys, strings.TrimSuffix(dir, "/")+"/")
}
