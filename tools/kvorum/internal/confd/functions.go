package confd

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"text/template"
	"time"

	"github.com/kvorum/kvorum/tools/kvorum/internal/render"
)

// maxSequence bounds the numbers that seq returns: its arguments may come from values.
const maxSequence = 1_000_000

// functions are confd's template functions that read neither keys nor DNS.
func functions() template.FuncMap {
	return template.FuncMap{
		"base": path.Base, "dir": path.Dir, "split": strings.Split, "join": render.Join, "replace": render.Replace,
		"toUpper": strings.ToUpper, "toLower": strings.ToLower, "contains": strings.Contains, "trimSuffix": strings.TrimSuffix,
		"json": parseJSON[map[string]any], "jsonArray": parseJSON[[]any], "atoi": strconv.Atoi, "parseBool": strconv.ParseBool,
		"base64Encode": base64Encode, "base64Decode": base64Decode,
		"getenv": getenv, "datetime": time.Now, "fileExists": fileExists,
		"map": makeMap, "seq": seq, "reverse": reverse, "sortByLength": sortByLength, "sortKVByLength": sortKVByLength,
		"add": func(a, b int) int { return a + b },
		"sub": func(a, b int) int { return a - b },
		"mul": func(a, b int) int { return a * b },
		"div": func(a, b int) int { return a / b }, // text/template turns a division by zero into an error
		"mod": func(a, b int) int { return a % b },
	}
}

func parseJSON[T any](text string) (v T, err error) {
	err = json.Unmarshal([]byte(text), &v)
	return v, err
}

func base64Encode(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

func base64Decode(text string) (string, error) {
	data, err := base64.StdEncoding.DecodeString(text)
	return string(data), err
}

// getenv also returns the fallback for a variable that is set and empty.
func getenv(name string, fallback ...string) string {
	if value := os.Getenv(name); value != "" || len(fallback) == 0 {
		return value
	}
	return fallback[0]
}

func fileExists(name string) bool {
	_, err := os.Stat(name)
	return !errors.Is(err, fs.ErrNotExist)
}

func makeMap(args ...any) (map[string]any, error) {
	m := map[string]any{}
	for entry := range slices.Chunk(args, 2) {
		key, ok := entry[0].(string)
		if !ok || len(entry) < 2 {
			return nil, errors.New("want pairs of a string and a value")
		}
		m[key] = entry[1]
	}
	return m, nil
}

// seq returns the numbers from first to last, inclusive.
func seq(first, last int) ([]int, error) {
	if last < first {
		return nil, nil
	} else if uint(last-first) >= maxSequence {
		return nil, fmt.Errorf("a sequence has at most %d numbers", maxSequence)
	}
	numbers := make([]int, last-first+1)
	for i := range numbers {
		numbers[i] = first + i
	}
	return numbers, nil
}

// reverse and the sort functions change their argument in place, as confd's do. As in confd, reverse leaves any other type than
// []string and []pair unchanged.
func reverse(list any) any {
	switch list := list.(type) {
	case []string:
		slices.Reverse(list)
	case []pair:
		slices.Reverse(list)
	}
	return list
}

func sortByLength(list []string) []string {
	slices.SortStableFunc(list, func(a, b string) int { return cmp.Compare(len(a), len(b)) })
	return list
}

func sortKVByLength(list []pair) []pair {
	slices.SortStableFunc(list, func(a, b pair) int { return cmp.Compare(len(a.Key), len(b.Key)) })
	return list
}
