package backup

import (
	"io"
	"os"
	"path/filepath"
)

// Part is a file of a backup that is not read from the local file system.
type Part struct {
	Name string // for errors; unique
	Open func() (io.ReadCloser, error)
}

// OpenParts is like Open, for a base and the files with the changes after it. There must be at least one part, and each must be
// complete. They are opened one at a time, in their order. The caller guarantees that none is missing.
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

// inEvents reports whether the first of the remaining files has changes after a base.
func (b *Pages) inEvents() bool {
	if b.parts != nil {
		return len(b.files) < len(b.parts)
	}
	return filepath.Ext(b.files[0]) == eventsFile
}
