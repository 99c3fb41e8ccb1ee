package hub

import "testing"

func TestHandoutsAreBoundedInBytes(t *testing.T) {
	const added, fit = handoutsMax + 2, 3
	var h handouts
	for from := int64(1); from <= added; from++ {
		h.add(handout{from: from, batch: &Batch{bytes: 100}}, fit*100)
	}
	for from := int64(1); from <= added; from++ {
		if kept := h.find(&scope{}, from) != nil; kept != (from > added-fit) {
			t.Errorf("handout %d of %d is kept: %v", from, added, kept)
		}
	}
}
