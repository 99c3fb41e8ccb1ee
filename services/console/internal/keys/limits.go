package keys

import "time"

const (
	// PreviewsBytes bounds the values that are read for a page. Further values have no preview.
	PreviewsBytes = 4 << 20
	// sizesPatience bounds the time for measuring the sizes of the folders on a page.
	sizesPatience = 1500 * time.Millisecond
	// EventsMax bounds the changes on a page. rangesMax bounds the key ranges from which they are collected, for a user who may
	// read only some ranges.
	EventsMax = 200
	rangesMax = 100
)
