package display

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/admin/changeset"
)

// TestDifferences: both sides can be read from the rows, and nothing is shown as changed that
// is not.
func TestDifferences(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 0))
	text := func() []string {
		lines := make([]string, random.IntN(12))
		for i := range lines {
			lines[i] = strings.Repeat("é", random.IntN(3)) + string(rune('a'+random.IntN(6))) + "\n"
		}
		return lines
	}
	for range 5000 {
		a, b := text(), text()
		var left, right []string
		for _, r := range rowsOf(changeset.Hunks(a, b), len(a)) {
			if r.Skipped > 0 {
				skipped := a[len(left):][:r.Skipped]
				left, right = append(left, skipped...), append(right, skipped...)
				continue
			}
			if r.Left.Number > 0 {
				left = append(left, r.Left.Begin+r.Left.Mid+r.Left.End+"\n")
			}
			if r.Right.Number > 0 {
				right = append(right, r.Right.Begin+r.Right.Mid+r.Right.End+"\n")
			}
			if same := r.Left.Begin+r.Left.Mid+r.Left.End == r.Right.Begin+r.Right.Mid+r.Right.End && r.Left.Number > 0 && r.Right.Number > 0; same == r.Changed {
				t.Fatalf("%q, %q: %+v", a, b, r)
			}
		}
		if !slices.Equal(left, a) || !slices.Equal(right, b) {
			t.Fatalf("%q and %q became %q and %q", a, b, left, right)
		}
	}
}

func TestCompare(t *testing.T) {
	long := strings.Repeat("same\n", 50)
	for _, tt := range []struct {
		name     string
		old, new []byte
		want     string // changed rows, left and right
	}{
		{"equal", []byte("a"), []byte("a"), "same"},
		{"formatted JSON", []byte(`{"a":1}`), []byte(`{"a": 1}`), `formatted {"a":1}|{"a":[ ]1}`},
		{"a final line break", []byte("a\nb\n"), []byte("x\nb"), "[a]|[x]\nb|b$"},
		{"a final line break after JSON", []byte(`{"a":1}`), []byte("{\"a\":1}\n"), "}$|}"},
		{"line endings", []byte("a\n"), []byte("a\r\n"), "a|a[\r]"},
		{"one field", []byte(`{"a":1,"b":2}`), []byte(`{"a":1,"b":3}`), `  "b": [2]|  "b": [3]`},
		{"an inserted line", []byte("a\nc"), []byte("a\nb\nc"), "|[b]"},
		{"before lines that are there twice", []byte("}\n}\nend"), []byte("x\n}\n}\nend"), "|[x]"},
		{"far apart", []byte("x" + long), []byte("y" + long), "[x]same|[y]same"},
		{"parts of characters", []byte("ä"), []byte("ö"), "[ä]|[ö]"},
		{"created", nil, []byte(""), "|"},
		{"binary", []byte("\x00"), []byte("\x01"), "00000000  0[0]                                                |.||00000000  0[1]                                                |.|"},
	} {
		c := Compare("/k", tt.old, tt.new)
		var rows []string
		for _, r := range c.Rows {
			if r.Changed {
				rows = append(rows, marked(r.Left)+"|"+marked(r.Right))
			}
		}
		got := strings.Join(rows, "\n")
		if c.Same {
			got = "same"
		} else if c.Formatted {
			got = "formatted " + got
		}
		if got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
		if len(c.Rows) > 2*changeset.ContextLines+3 {
			t.Errorf("%s has %d rows", tt.name, len(c.Rows))
		}
	}
}

func marked(l Line) string {
	if l.Unterminated {
		l.End += "$"
	}
	if l.Mid == "" {
		return l.Begin + l.End
	}
	return l.Begin + "[" + l.Mid + "]" + l.End
}
