package main

import (
	"fmt"
	"testing"
	"testing/fstest"
)

func TestUnstable(t *testing.T) {
	for _, tt := range []struct {
		path, imported, use string
		refused             bool
	}{
		{"internal/core/x.go", `"unicode"`, "unicode.IsLetter", true},
		{"internal/core/x.go", `"unicode/utf8"`, "utf8.Valid", false},
		{"internal/core/x.go", `text "strings"`, "text.ToLower", true},
		{"internal/core/x.go", `"strings"`, "strings.Cut", false},
		{"internal/core/x.go", `"encoding/json"`, "json.Unmarshal", true},
		{"internal/core/x_test.go", `"encoding/json"`, "json.Unmarshal", false},
		{"internal/input/x.go", `"encoding/json"`, "json.Unmarshal", false},
		{"internal/core/mvcc/internal/buckets/x.go", `"encoding/json"`, "json.Unmarshal", false},
		{"internal/core/mvcc/internal/buckets/x.go", `"encoding/json"`, "json.Marshal", true},
		{"internal/core/mvcc/internal/buckets/x.go", `"encoding/json/v2"`, "json.Unmarshal", true},
	} {
		source := fmt.Appendf(nil, "package x\n\nimport %s\n\nvar _ = %s\n", tt.imported, tt.use)
		violations, err := check(fstest.MapFS{tt.path: {Data: source}}, []rule{{check: checkDependencies}})
		if err != nil {
			t.Fatal(err)
		}
		if refused := len(violations) > 0; refused != tt.refused {
			t.Errorf("%s of %s in %s: refused is %v, want %v", tt.use, tt.imported, tt.path, refused, tt.refused)
		}
	}
}
