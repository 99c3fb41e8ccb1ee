package embedded

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// A block is either unchanged, and nats.go then decodes each of its lines, or nats.go refuses it. Nothing around it changes.
func FuzzHeaderScanner(f *testing.F) {
	for _, lines := range []string{"", "A: b\r\n", "A:b\nC: \r\r\n", "A: b\n\nC: d\r\n", "\r\nA: b\r\n", "A: b\n:c\r\n", "A: b\n\r\n", "A\r\n"} {
		for _, piece := range []uint8{0, 6, 255} {
			f.Add(lines, "\r\n\r\nHMSG a 1 9 9\r\n\n\n:", piece)
		}
	}
	f.Fuzz(func(t *testing.T, lines, body string, piece uint8) {
		block := "NATS/1.0\r\n" + lines + "\r\n"
		before := fmt.Sprintf("PING\r\nMSG a 1 %d\r\n%s\r\nHMSG a 1 reply %d %d\r\n", len(body), body, len(block), len(block)+len(body))
		after := body + "\r\nHMSG a 1 12 12\r\nNATS/1.0\r\n\r\n\r\n"
		stream := []byte(before + block + after)
		var s headerScanner
		for p := range slices.Chunk(stream, int(piece)+1) {
			s.scan(p)
		}
		scanned := stream[len(before):][:len(block)]
		must.Equal(t, string(stream), before+string(scanned)+after)

		complete := func(block []byte) (decoded, whole bool) {
			header, err := nats.DecodeHeadersMsg(block)
			values := 0
			for _, all := range header {
				values += len(all)
			}
			return err == nil, err == nil && values == bytes.Count(block, []byte("\n"))-2
		}
		decoded, whole := complete(scanned)
		_, wasWhole := complete([]byte(block))
		must.Equal(t, decoded, whole)
		must.Equal(t, whole, wasWhole)
		if whole {
			must.Equal(t, string(scanned), block)
		}
	})
}
