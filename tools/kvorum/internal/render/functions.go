package render

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"text/template"
)

// textFunctions returns the template functions for text. Each takes the text as its last argument, so that it can come from a
// pipeline.
func textFunctions() template.FuncMap {
	return template.FuncMap{
		"json": parseJSON, "toJSON": toJSON, "default": orDefault, "notNull": notNull, "print": sprint, "printf": printf,
		"trim": strings.TrimSpace, "lower": strings.ToLower, "upper": strings.ToUpper,
		"base": path.Base, "dir": path.Dir, "env": os.Getenv, "split": split, "join": join,
		"replace":  func(old, new, text string) (string, error) { return Replace(text, old, new, -1) },
		"contains": func(part, text string) bool { return strings.Contains(text, part) },
	}
}

// split returns no elements for the empty text.
func split(separator, text string) []string {
	if text == "" {
		return nil
	}
	return strings.Split(text, separator)
}

// join accepts the lists of split, dirs and json.
func join(separator string, list any) (string, error) {
	switch list := list.(type) {
	case []string:
		return Join(list, separator)
	case []any:
		texts := make([]string, len(list))
		for i, v := range list {
			switch v.(type) {
			case string, number, zero, bool:
				texts[i] = fmt.Sprint(v)
			default:
				return "", fmt.Errorf("element %d is not a string, number or boolean", i)
			}
		}
		return Join(texts, separator)
	}
	return "", errors.New("want the result of split or dirs, or a JSON list")
}

// Join is strings.Join, but fails if the separators alone exceed the limit of the output.
func Join(list []string, separator string) (string, error) {
	if int64(len(list))*int64(len(separator)) > maxOutputBytes {
		return "", errTooLarge
	}
	return strings.Join(list, separator), nil
}

// Replace is strings.Replace, but fails if the result exceeds the limit of the output.
func Replace(text, old, new string, n int) (string, error) {
	if count := strings.Count(text, old); n < 0 || n > count {
		n = count
	}
	if int64(len(text))+int64(n)*int64(len(new)-len(old)) > maxOutputBytes {
		return "", errTooLarge
	}
	return strings.Replace(text, old, new, n), nil
}

// parseJSON decodes a JSON value. Numbers keep their original text.
func parseJSON(text string) (v any, err error) {
	if err := json.Unmarshal([]byte(text), new(json.RawMessage)); err != nil {
		return nil, errors.New("the value is not JSON: " + err.Error())
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	err = d.Decode(&v)
	return withNumbers(v), err
}

func toJSON(v any) (string, error) {
	var out strings.Builder
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return strings.TrimSuffix(out.String(), "\n"), err
}

// orDefault replaces null and the empty string, but not 0 or false.
func orDefault(fallback, v any) any {
	if v == nil || v == "" {
		return fallback
	}
	return v
}

// formatMistake matches what package fmt writes for a verb that does not fit, such as %!d(string=80).
var formatMistake = regexp.MustCompile(`(?s)%!.?\(`)

func printf(format string, args ...any) (string, error) {
	if slices.Contains(args, nil) {
		return "", errNull
	}
	text := fmt.Sprintf(format, args...)
	if len(formatMistake.FindAllString(text, -1)) > len(formatMistake.FindAllString(format+fmt.Sprint(args...), -1)) {
		return "", fmt.Errorf("the format %q does not fit its values: use %%v, or json to make a number of a text", format)
	}
	return text, nil
}
