// Package syntax recognises values that are JSON, YAML or TOML, finds the line of a syntax error,
// and splits a value into tokens for highlighting. The editors of the command line and the
// console share it, so they object to the same edits.
package syntax

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"strings"
)

// Format is the syntax of a value.
type Format string

// The formats. Text stands for any value that is not JSON, YAML or TOML.
const (
	Text Format = "text"
	JSON Format = "JSON"
	YAML Format = "YAML"
	TOML Format = "TOML"
)

// Error is a syntax error. Line and Column count from 1, and are 0 if they are unknown.
type Error struct {
	Format       Format
	Line, Column int
	Reason       string
}

func (e *Error) Error() string { return "invalid " + e.Detail() }

// Detail is the message without its first word, for callers that begin a sentence with it.
func (e *Error) Detail() string {
	switch {
	case e.Column > 0:
		return fmt.Sprintf("%s at line %d, column %d: %s", e.Format, e.Line, e.Column, e.Reason)
	case e.Line > 0:
		return fmt.Sprintf("%s at line %d: %s", e.Format, e.Line, e.Reason)
	}
	return fmt.Sprintf("%s: %s", e.Format, e.Reason)
}

// Named returns the format that the extension of a key declares.
func Named(key string) Format {
	switch strings.ToLower(path.Ext(key)) {
	case ".json":
		return JSON
	case ".yaml", ".yml":
		return YAML
	case ".toml":
		return TOML
	}
	return Text
}

var (
	// compoundJSON matches the start of an object or array. Scalars are left out, because a
	// number may well be replaced by a word.
	compoundJSON = regexp.MustCompile(`^\s*[{\[]`)
	// likeJSON matches the start of values that are almost certainly meant as JSON.
	likeJSON = regexp.MustCompile(`^[\s\[]*[{\[]\s*"`)
)

// isCompoundJSON reports whether a value is a JSON object or array.
func isCompoundJSON(value []byte) bool { return compoundJSON.Match(value) && json.Valid(value) }

// Detect returns the format that a key declares, or else the one in which its value is valid.
// A single line is never taken for YAML or TOML: "error: none" and "a=1" are ordinary text.
func Detect(key string, value []byte) Format {
	switch {
	case Named(key) != Text:
		return Named(key)
	case isCompoundJSON(value):
		return JSON
	case !bytes.Contains(bytes.TrimSpace(value), []byte("\n")):
		return Text
	case isTOMLDocument(value):
		return TOML
	case isYAMLDocument(value):
		return YAML
	}
	return Text
}

// Check returns the first syntax error of a value in a format, or nil.
func Check(f Format, value []byte) *Error {
	switch f {
	case JSON:
		return checkJSON(value)
	case YAML:
		return checkYAML(value)
	case TOML:
		return checkTOML(value)
	}
	return nil
}

// CheckStored returns the syntax error of a stored value, or nil. It checks the value only if the key's extension declares a
// format, or if the value begins like JSON and is not valid YAML.
func CheckStored(key string, value []byte) *Error {
	if Named(key) != Text {
		return Check(Named(key), value)
	}
	if !likeJSON.Match(value) || json.Valid(value) || parseYAML(value) == nil {
		return nil
	}
	return checkJSON(value)
}

// CheckEdit checks the syntax of an edited value, in the format that the key declares or that the earlier value had. For a new
// key, before is empty. A value with errors may be intended, such as a template or JSON with comments, so editors must offer a
// way to save it anyway.
func CheckEdit(key string, before, after []byte) *Error {
	format := Detect(key, before)
	wasJSONString := bytes.HasPrefix(bytes.TrimSpace(before), []byte(`"`)) && json.Valid(before)
	if format == Text && (wasJSONString || likeJSON.Match(after)) {
		format = JSON
	}
	return Check(format, after)
}
