package sstable

import "io"

// partBytes is how much of a table is sent to the device at once.
const partBytes = 512 << 10

// partWriter sends a file to the device in parts, and starts each part when the previous part has been written. A single sync at
// the end would queue the whole table at once, and the Raft log's next write would wait behind it.
type partWriter struct {
	file      io.Writer
	writeBack func() error // see disk.WriteBack
	unsent    int
}

func (w *partWriter) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		var n int
		n, err = w.file.Write(p[written:min(len(p), written+partBytes-w.unsent)])
		written, w.unsent = written+n, w.unsent+n
		if err == nil && w.unsent == partBytes {
			w.unsent, err = 0, w.writeBack()
		}
	}
	return written, err
}
