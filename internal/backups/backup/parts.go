package backup

import (
	"io"
	"os"
	"path/filepath"
)

// Part is a file of a backup that is not read from the local file system.
type Part struct {
	Name string // identifies the part in error messages; must be unique
	Open func() (io.ReadCloser, error)
}

// OpenParts is like Open, for a backup that consists of a base file followed by the files with the later changes. There must be
// at least one part, and each part must be complete. The parts are opened one at a time, in their order. The caller guarantees
// that no part is missing.
func OpenParts(parts []Part, until Until) *Pages {
	b := &Pages{until: truncator{Until: until}, parts: parts}
	for _, p := range parts {
		b.files = append(b.files, p.Name)
	}
	return b
}

// open opens the first of the remaining files.
func (b *Pages) open() (io.ReadCloser, error) {
	if b.parts != nil {
		return b.parts[len(b.parts)-len(b.files)].Open()
	}
	return os.Open(b.files[0])
}

// inEvents reports whether the first of the remaining files contains changes, as opposed to a base (a full copy of the store).
func (b *Pages) inEvents() bool {
	if b.parts != nil {
		return len(b.files) < len(b.parts)
	}
	return filepath.Ext(b.files[0]) == eventsFile
}
