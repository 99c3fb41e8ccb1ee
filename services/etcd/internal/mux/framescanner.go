package mux

import "golang.org/x/net/http2"

// frameScanner finds the boundaries of the HTTP/2 frames that a server writes, however they are split into writes.
type frameScanner struct {
	header  [9]byte // of the current frame: its length (3 bytes), type, flags and stream (4 bytes)
	filled  int     // bytes of an incomplete header
	payload int     // bytes of the current frame that are still to come
	inBlock bool    // a CONTINUATION frame must follow
}

func (s *frameScanner) scan(p []byte) {
	for len(p) > 0 {
		skipped := min(s.payload, len(p))
		copied := copy(s.header[s.filled:], p[skipped:])
		s.payload, s.filled, p = s.payload-skipped, s.filled+copied, p[skipped+copied:]
		if s.filled == len(s.header) {
			kind, flags := http2.FrameType(s.header[3]), http2.Flags(s.header[4])
			s.filled, s.payload = 0, int(s.header[0])<<16|int(s.header[1])<<8|int(s.header[2])
			s.inBlock = (kind == http2.FrameHeaders || kind == http2.FrameContinuation) && !flags.Has(http2.FlagHeadersEndHeaders)
		}
	}
}

// between reports whether another frame may be inserted here: the stream is between two frames, and not inside a header block.
func (s *frameScanner) between() bool { return s.filled == 0 && s.payload == 0 && !s.inBlock }
