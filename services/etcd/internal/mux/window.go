package mux

import (
	"bytes"
	"encoding/binary"
	"io"
)

// A call that waits for its turn takes one stream window of memory, and grpc-go has no option for a window
// below SmallestWindowBytes. So a server with that window announces a narrower one. Nothing stalls, because
// grpc-go returns credit whenever it has read a quarter of its window.
const (
	SmallestWindowBytes = 64 << 10
	NarrowWindowBytes   = SmallestWindowBytes / 4
)

// windowNarrower writes a server's HTTP/2 frames, which begin with its SETTINGS.
type windowNarrower struct {
	out     io.Writer
	started bool
}

func (w *windowNarrower) Write(p []byte) (int, error) {
	if !w.started {
		w.started = true
		p = bytes.Replace(p, windowSetting(SmallestWindowBytes), windowSetting(NarrowWindowBytes), 1)
	}
	return w.out.Write(p)
}

// windowSetting encodes SETTINGS_INITIAL_WINDOW_SIZE.
func windowSetting(size uint32) []byte { return binary.BigEndian.AppendUint32([]byte{0, 4}, size) }
