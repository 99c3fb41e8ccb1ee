// Package keyfile converts between sets of keys and files: one document with many keys, or a directory with a file for each key.
//
// # Documents
//
// [Parse] reads sets of keys from JSON, YAML, TOML, INI, Java properties and .env files and
// from the output of "consul kv export", and [Encode] writes them as JSON, YAML and .env. Parsing what
// Encode wrote gives the same keys and values.
//
// Nested maps become path segments. A scalar keeps its text, a list is stored as one JSON value, and null means that there is no
// key. Every error names its place in the file.
//
// # Directories
//
// The files dir*.go map keys to the files of a directory. Keys are untrusted: all access goes
// through os.Root, and nothing is written through a symbolic link.
package keyfile
