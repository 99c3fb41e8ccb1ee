package api_test

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

func TestMessageBytes(t *testing.T) {
	for _, h := range []nats.Header{nil, {"A": {"b"}}, {"Kv-Since": {"1.0 2.0", ""}, "B": {"c"}}} {
		m := &nats.Msg{Header: h, Data: []byte("value")}
		if got := api.MessageBytes(h, m.Data); got != m.Size() {
			t.Errorf("%v: %d bytes, NATS counts %d", h, got, m.Size())
		}
	}
}

func TestReplyMaxBytes(t *testing.T) {
	for text, want := range map[string]int{
		"65536": 65536, "1": api.MinReplyBytes, "99999999": api.MaxPayloadBytes,
		"0": api.MaxPayloadBytes, "-5": api.MaxPayloadBytes, "1MB": api.MaxPayloadBytes, "": api.MaxPayloadBytes,
	} {
		if got := api.ReplyMaxBytes(nats.Header{api.HeaderReplyMaxBytes: {text}}); got != want {
			t.Errorf("%q: %d, want %d", text, got, want)
		}
	}
}

func TestShortenedError(t *testing.T) {
	for _, filler := range []string{"x", "\x00", "é", "\xff"} {
		long := &api.Error{Kind: api.KindBadKey, Message: "key " + strings.Repeat(filler, 100_000), Revision: 7}
		e := long.Shortened(api.MinReplyBytes)
		if size := api.MessageBytes(e.Header(), e.Body()); size > api.MinReplyBytes {
			t.Errorf("%q: %d bytes", filler, size)
		}
		if e.Kind != long.Kind || e.Revision != 7 || !strings.HasPrefix(e.Message, "key ") || !utf8.ValidString(e.Message) {
			t.Errorf("%q: %.100v", filler, e)
		}
	}
	if e := api.Errorf(api.KindBadKey, "short").Shortened(api.MinReplyBytes); e.Message != "short" {
		t.Errorf("a short message became %q", e.Message)
	}
}
