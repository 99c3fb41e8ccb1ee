package mux

import (
	"bytes"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
)

func encodedFrame(kind http2.FrameType, flags http2.Flags, payload string) string {
	var b bytes.Buffer
	_ = http2.NewFramer(&b, nil).WriteRawFrame(kind, flags, 0, []byte(payload)) // a buffer accepts everything
	return b.String()
}

// writeLog is a writer for one goroutine at a time, which others may read.
type writeLog struct{ text atomic.Value }

func (w *writeLog) Write(p []byte) (int, error) {
	w.text.Store(w.String() + string(p))
	return len(p), nil
}

func (w *writeLog) String() string {
	text, _ := w.text.Load().(string)
	return text
}

func TestPingDelayer(t *testing.T) {
	const ack = estimateAck
	var (
		small     = encodedFrame(http2.FrameData, 0, "value")
		large     = encodedFrame(http2.FrameData, 0, strings.Repeat("x", ackAfterBytes))
		lookalike = encodedFrame(http2.FrameData, 0, ack)
		keepAlive = encodedFrame(http2.FramePing, http2.FlagPingAck, string(make([]byte, 8)))
		openBlock = encodedFrame(http2.FrameHeaders, 0, "h")
	)
	for name, c := range map[string]struct {
		steps []any // writes and pauses, after a first answer
		want  string
	}{
		"small responses overtake it": {[]any{ack, small, small}, small + small},
		"keep-alives are not delayed": {[]any{keepAlive, ack, keepAlive}, keepAlive + keepAlive},
		"before a large response":     {[]any{ack, small, large}, small + ack + large},
		"after a large response":      {[]any{ack, large, ack}, ack + large + ack},
		"with a later response":       {[]any{ack, ackDelayMax / 2, small, ackDelayMax}, ack + small},
		"on a silent connection":      {[]any{ack, ackDelayMax}, ack},
		"with rare calls":             {[]any{ackDelayMax, ack}, ack},
		"two pings":                   {[]any{ack, ack}, ack + ack},
		"a value with the same bytes": {[]any{lookalike[:9], lookalike[9:]}, lookalike},
		"never inside a frame":        {[]any{ack, small[:4], ackDelayMax, small[4:]}, ack + small},
		"never inside a header block": {[]any{ack, openBlock, ackDelayMax}, ack + openBlock},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var out writeLog
				d := &pingDelayer{out: &out}
				for _, step := range append([]any{ack}, c.steps...) {
					switch step := step.(type) {
					case string:
						if n, err := io.WriteString(d, step); n != len(step) || err != nil {
							t.Fatalf("wrote %d of %d bytes: %v", n, len(step), err)
						}
					case time.Duration:
						<-time.After(step)
						synctest.Wait()
					}
				}
				if got := out.String(); got != ack+c.want {
					t.Errorf("got %.100q, want %.100q", got, ack+c.want)
				}
			})
		})
	}
}

func FuzzFrameScanner(f *testing.F) {
	f.Add("first", "", uint8(0))
	f.Add(estimateAck, strings.Repeat("x", 300), uint8(12))
	f.Fuzz(func(t *testing.T, a, b string, step uint8) {
		first := encodedFrame(http2.FrameData, 0, a)
		both := []byte(first + encodedFrame(http2.FrameData, 0, b))
		var s frameScanner
		for at := 0; at < len(both); {
			end := min(at+int(step)+1, len(both))
			s.scan(both[at:end])
			at = end
			if want := at == len(first) || at == len(both); s.between() != want {
				t.Fatalf("after %d bytes: between is %v", at, !want)
			}
		}
	})
}
