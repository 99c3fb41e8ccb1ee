package render

import (
	"fmt"
	"slices"
	"strings"
	"text/template"

	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

// Scope says which keys a template may read.
type Scope struct {
	Base           string // the prefix of relative keys; "" if there is none
	Prefixes, Keys []string
}

// keys implements the template functions that read keys.
type keys struct {
	Scope
	set keyset.Set
}

// entry is an element of list or match. Key is relative to the listed directory.
type entry struct{ Key, Value string }

func (k *keys) functions() template.FuncMap {
	return template.FuncMap{"get": k.get, "lookup": k.lookup, "exists": k.exists, "list": k.list, "dirs": k.dirs, "match": k.match}
}

// resolve returns the full key for a template's argument, which is one of the single keys, or is resolved like a directory.
func (k *keys) resolve(key string) (string, error) {
	if slices.Contains(k.Keys, key) {
		return key, nil
	}
	return k.belowPrefix(key)
}

// belowPrefix returns the full name of a key or directory. A relative name is below k.Base. A name that begins with a slash must be
// below one of the prefixes.
func (k *keys) belowPrefix(name string) (string, error) {
	if !strings.HasPrefix(name, "/") && k.Base != "" {
		return k.Base + name, nil
	}
	for _, prefix := range k.Prefixes {
		if strings.HasPrefix(name+"/", prefix) {
			return name, nil
		}
	}
	if k.Base == "" {
		return "", fmt.Errorf("%q is not among the keys that are read (--key and --prefix add others)", name)
	}
	return "", fmt.Errorf("%q is not below the prefix %q (--prefix adds others)", name, k.Base)
}

func (k *keys) resolveDir(dir string) (string, error) {
	dir, err := k.belowPrefix(dir)
	return strings.TrimSuffix(dir, "/") + "/", err
}

func (k *keys) get(key string) (string, error) {
	key, err := k.resolve(key)
	kv, found := k.set.Get(key)
	if err == nil && !found {
		err = fmt.Errorf("the required key %q does not exist (lookup reads optional keys)", key)
	}
	return string(kv.Value), err
}

func (k *keys) lookup(key string) (string, error) {
	key, err := k.resolve(key)
	kv, _ := k.set.Get(key)
	return string(kv.Value), err
}

func (k *keys) exists(key string) (bool, error) {
	key, err := k.resolve(key)
	_, found := k.set.Get(key)
	return found, err
}

// listed resolves the argument of list or dirs to a directory of keys. The argument may come from a key, so it is never expanded
// as a pattern. But if the directory has no keys and its name looks like a pattern, listed returns an error.
func (k *keys) listed(arg string) (string, error) {
	dir, err := k.resolveDir(arg)
	if err == nil && strings.Contains(arg+"/", "*/") && !keyset.Has(k.set, dir) {
		err = fmt.Errorf("%q is not a directory: for a pattern, write match %q", arg, arg)
	}
	return dir, err
}

func (k *keys) list(dir string) (entries []entry, err error) {
	if dir, err = k.listed(dir); err != nil {
		return nil, err
	}
	for kv := range k.set.List(dir) {
		entries = append(entries, entry{kv.Key[len(dir):], string(kv.Value)})
	}
	return entries, nil
}

func (k *keys) dirs(dir string) (names []string, err error) {
	if dir, err = k.listed(dir); err == nil {
		_, names = keyset.Children(k.set, dir)
	}
	return names, err
}

// match returns the keys that match a pattern. Their names are relative to the directory that contains the pattern's first
// special character.
func (k *keys) match(pattern string) (entries []entry, err error) {
	end := strings.LastIndexByte(keyset.Literal(pattern), '/') + 1
	dir, err := k.resolveDir(pattern[:end])
	if err != nil {
		return nil, err
	}
	kvs, err := keyset.Match(k.set, dir, pattern[end:])
	for _, kv := range kvs {
		entries = append(entries, entry{kv.Key[len(dir):], string(kv.Value)})
	}
	return entries, err
}
