// Package keymap translates between the keys of the NATS KeyValue API and those of the store.
//
// Dots and slashes are swapped: the key web-1/2.port of the bucket db is stored as /db/web-1.2/port. Three more rules make the
// mapping one to one:
//
//   - A byte of a stored key that most KeyValue clients reject is written as =xHH, and an empty segment as =x2F.
//   - Text in a stored key that looks like such an escape gets 3D inserted after the x.
//   - A subject token that has such a byte without an escape is stored with a suffix: see rawMark.
package keymap

import (
	"encoding/hex"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
)

const (
	// SubjectPrefix is followed by a bucket and a key.
	SubjectPrefix = "$KV."
	// StreamPrefix is followed by a bucket.
	StreamPrefix = "KV_"

	escape       = "=x"
	quote        = "3D"
	emptySegment = "2F"
	hexDigits    = "0123456789ABCDEF"
)

func nameByte(c byte) bool {
	return ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') || ('0' <= c && c <= '9') || c == '-' || c == '_'
}

// plain reports whether a byte of a stored key needs no escape.
func plain(c byte) bool { return nameByte(c) || c == '=' || c == '.' || c == '/' }

// ValidName reports whether a name is valid for a bucket or a consumer.
func ValidName(name string) bool {
	for i := range len(name) {
		if !nameByte(name[i]) {
			return false
		}
	}
	return name != "" && len(name) <= api.MaxBucketNameBytes
}

// BucketOfStream returns the bucket that a stream stands for.
func BucketOfStream(stream string) (bucket string, ok bool) {
	bucket, ok = strings.CutPrefix(stream, StreamPrefix)
	return bucket, ok && ValidName(bucket)
}

// Split takes $KV.BUCKET.KEY apart.
func Split(subject string) (bucket, key string, ok bool) {
	rest, ok := strings.CutPrefix(subject, SubjectPrefix)
	bucket, key, _ = strings.Cut(rest, ".")
	return bucket, key, ok && ValidName(bucket) && key != ""
}

// Key returns the stored key for a KeyValue key in a bucket. ok is false if the key is not valid in a subject.
func Key(bucket, key string) (stored []byte, ok bool) {
	stored = append(append(make([]byte, 0, len(bucket)+len(key)+2), '/'), bucket...)
	for token := range strings.SplitSeq(key, ".") {
		stored, ok = appendSegment(append(stored, '/'), token)
		if !ok {
			return nil, false
		}
	}
	return stored, true
}

// Subject returns the subject of a stored key in a bucket.
func Subject(bucket string, stored []byte) string {
	b := append(append(make([]byte, 0, 128), SubjectPrefix...), bucket...) // a constant size keeps the buffer on the stack
	for rest, more := string(stored[len(bucket)+2:]), true; more; {
		var segment string
		segment, rest, more = strings.Cut(rest, "/")
		b = appendToken(append(b, '.'), segment)
	}
	return string(b)
}

// escapeAt parses an escape at text[at:]: "=x", any number of "3D", and a two-digit hex code. quoted reports that it has a "3D".
// length is 0 if there is no escape.
func escapeAt(text string, at int) (length int, code byte, quoted bool) {
	rest, ok := strings.CutPrefix(text[at:], escape)
	if !ok {
		return 0, 0, false
	}
	for strings.HasPrefix(rest, quote) {
		rest, quoted = rest[len(quote):], true
	}
	if len(rest) < 2 || !strings.Contains(hexDigits, rest[:1]) || !strings.Contains(hexDigits, rest[1:2]) {
		return 0, 0, false
	}
	decoded, _ := hex.DecodeString(rest[:2]) // both are digits
	if plain(decoded[0]) && (at > 0 || rest != emptySegment) {
		return 0, 0, false
	}
	return len(text) - at - len(rest) + 2, decoded[0], quoted
}

func appendUnescaped(b []byte, token string) ([]byte, bool) {
	for i := 0; i < len(token); i++ {
		switch c := token[i]; {
		case c == '/':
			b = append(b, '.')
		case !plain(c):
			return nil, false
		case c != '=':
			b = append(b, c)
		default:
			length, code, quoted := escapeAt(token, i)
			switch {
			case length == 0:
				b, length = append(b, c), 1
			case quoted:
				b = append(append(b, escape...), token[i+len(escape)+len(quote):i+length]...)
			case code != '/':
				b = append(b, code)
			}
			i += length - 1
		}
	}
	return b, token != ""
}

func appendEscaped(b []byte, segment string) []byte {
	if segment == "" {
		return append(b, escape+emptySegment...)
	}
	for i := 0; i < len(segment); i++ {
		switch c := segment[i]; {
		case c == '.':
			b = append(b, '/')
		case !plain(c):
			b = append(append(b, escape...), hexDigits[c>>4], hexDigits[c&15])
		case c != '=':
			b = append(b, c)
		default:
			if length, _, _ := escapeAt(segment, i); length > 0 {
				b = append(b, escape+quote...)
				i++
			} else {
				b = append(b, c)
			}
		}
	}
	return b
}
