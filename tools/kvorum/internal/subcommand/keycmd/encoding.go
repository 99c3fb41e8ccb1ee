package keycmd

import (
	"bytes"
	"unicode/utf8"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/api"
)

// utf8Text converts a text file to UTF-8, because some editors write a byte-order mark or UTF-16.
func utf8Text(data []byte) ([]byte, error) {
	text, err := input.DecodeText(data)
	if err != nil {
		return nil, api.Errorf(api.KindBadRequest, "%v", err)
	}
	for i, line := range bytes.Split(text, []byte("\n")) {
		if !utf8.Valid(line) {
			return nil, api.Errorf(api.KindBadRequest, "line %d is not valid UTF-8: save the text as UTF-8, and send bytes as base64", i+1)
		}
	}
	return text, nil
}
