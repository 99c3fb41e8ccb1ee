// Package display turns keys, values, numbers and times into what the console's pages show, and
// compares two values line by line.
//
// It returns plain text and structs, never markup: the templates escape everything. It does no I/O,
// and its output is bounded for any value, because values are written by other people.
package display

const (
	// previewRunes bounds the preview of a value.
	previewRunes = 120
	// hexBytesMax bounds the part of a binary value that is shown. All of it can be downloaded.
	hexBytesMax = 16 << 10
	// highlightLinesMax and highlightBytesMax bound a value that has line numbers and highlighting.
	highlightLinesMax = 10_000
	highlightBytesMax = 256 << 10
	// indentRatioMax bounds the spaces that formatting adds to JSON, per byte of the value.
	indentRatioMax = 32
	// RowsMax bounds the rows of a comparison.
	RowsMax = 3000
)
