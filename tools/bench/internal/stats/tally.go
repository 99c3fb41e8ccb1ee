package stats

import (
	"regexp"
	"sync"
)

// Tally counts errors by their texts.
type Tally struct {
	mu    sync.Mutex
	Count int64
	Texts map[string]int64
	First error
}

const (
	tallyTexts     = 6
	tallyTextBytes = 120
)

var digits = regexp.MustCompile(`[0-9]+`)

func (t *Tally) Add(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	text := digits.ReplaceAllString(err.Error(), "N") // keys and times are not the kind of error
	text = text[:min(len(text), tallyTextBytes)]
	t.Count++
	if t.First == nil {
		t.First, t.Texts = err, map[string]int64{}
	}
	if _, known := t.Texts[text]; !known && len(t.Texts) >= tallyTexts {
		text = "others"
	}
	t.Texts[text]++
}

// Take returns the number of errors and their number by text, and resets the tally.
func (t *Tally) Take() (count int64, texts map[string]int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	count, texts = t.Count, t.Texts
	t.Count, t.Texts, t.First = 0, nil, nil
	return count, texts
}
