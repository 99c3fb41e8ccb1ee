package migrate

import "fmt"

// This file counts what an import or export drops or changes, so that each kind gets one warning.

// Losses has a count and an example for each kind of loss. The zero value is empty.
type Losses struct{ kinds []lossKind }

type lossKind struct {
	what, example string
	count         int64
}

// Add counts losses of the kind that what describes. Only the first example is kept.
func (t *Losses) Add(what string, count int64, example []byte) {
	for i := range t.kinds {
		if t.kinds[i].what == what {
			t.kinds[i].count += count
			return
		}
	}
	t.kinds = append(t.kinds, lossKind{what, string(example), count})
}

// If counts one loss if lost is true.
func (t *Losses) If(lost bool, what string, example []byte) {
	if lost {
		t.Add(what, 1, example)
	}
}

// Warnings returns a line for each kind, in the order in which they first occurred.
func (t *Losses) Warnings() (lines []string) {
	for _, k := range t.kinds {
		lines = append(lines, fmt.Sprintf("%s: %d, such as %.200q", k.what, k.count, k.example))
	}
	return lines
}
