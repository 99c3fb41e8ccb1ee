package kvjson

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func (r *reader) bool() bool {
	if r.err != nil {
		return false
	}
	c := r.peek()
	word := string(r.word())
	if word != "true" && word != "false" {
		r.fail("want true or false, got %s", describe(c))
	}
	return word == "true"
}

func (w *writer) bool(v bool) { w.b = strconv.AppendBool(w.b, v) }

// digits reads the digits of a number, or of a string that holds one.
func (r *reader) digits() []byte {
	if r.err != nil {
		return nil
	}
	var s []byte
	if r.peek() == '"' {
		s = r.text()
	} else {
		s = r.word()
	}
	digits := bytes.TrimPrefix(s, []byte{'-'})
	ok := len(digits) > 0 && (digits[0] != '0' || len(s) == 1)
	for _, c := range digits {
		ok = ok && '0' <= c && c <= '9'
	}
	if !ok {
		r.fail("want an integer, as a number or as a decimal string")
	}
	return s
}

func (r *reader) int64() int64 {
	s := r.digits()
	n, err := strconv.ParseInt(string(s), 10, 64)
	if err != nil {
		r.fail("%.20s is not a 64-bit integer", s)
	}
	return n
}

func (w *writer) int64(n int64) { w.b = append(strconv.AppendInt(append(w.b, '"'), n, 10), '"') }

func (r *reader) uint64() uint64 {
	s := r.digits()
	n, err := strconv.ParseUint(string(s), 10, 64)
	if err != nil {
		r.fail("%.20s is not an unsigned 64-bit integer", s)
	}
	return n
}

func (w *writer) uint64(n uint64) { w.b = append(strconv.AppendUint(append(w.b, '"'), n, 10), '"') }

// hex reads the id of a node or a lease, as a string of 16 hexadecimal digits.
func (r *reader) hex() uint64 {
	s := r.textAs("the 16 hex digits of the id in quotes")
	n, err := strconv.ParseUint(string(s), 16, 64)
	if err != nil || len(s) != 16 {
		r.fail("want 16 hex digits in a string")
	}
	return n
}

func (w *writer) hex(n uint64) {
	w.b = append(w.b, '"')
	for shift := 60; shift >= 0; shift -= 4 {
		w.b = append(w.b, lowerHex[n>>shift&15])
	}
	w.b = append(w.b, '"')
}

func (r *reader) leaseID() int64 { return int64(r.hex()) }

func (w *writer) leaseID(id int64) { w.hex(uint64(id)) }

func (r *reader) string() string { return string(r.text()) }

// textAs reads a string, for a value that people tend to write without quotes. form describes the expected value in the error
// message.
func (r *reader) textAs(form string) []byte {
	if c := r.peek(); c != '"' {
		r.fail("want a string, got %s: write %s", describe(c), form)
	}
	return r.text()
}

// string writes a string other than a key or value. Invalid UTF-8 is replaced by U+FFFD.
func (w *writer) string(s string) { w.b = appendText(w.b, strings.ToValidUTF8(s, "\uFFFD")) }

// oneOf reads a string that must be one of names, and returns its index.
func (r *reader) oneOf(names []string) int {
	s := r.string()
	i := slices.Index(names, s)
	switch {
	case i >= 0 && s != "":
		return i
	case len(names) == 2:
		r.fail("want %q or %q", names[0], names[1])
	default:
		r.fail("want one of %q", names)
	}
	return 0
}

func (w *writer) oneOf(names []string, i int) {
	if i < 0 || i >= len(names) {
		w.fail("%s: unknown value %d", w.field, i)
		return
	}
	w.string(names[i])
}

// maxMillis is the longest duration that JSON can express, about 292 years. A duration is a whole number of milliseconds, written
// as time.Duration formats it: "1.5s" or "2m30s".
const maxMillis = math.MaxInt64 / int64(time.Millisecond)

func (r *reader) millis() int64 {
	s := string(r.textAs(`a duration with its unit, such as "10s"`))
	d, err := time.ParseDuration(s)
	switch {
	case err != nil || len(s) > 40:
		r.fail(`want a duration in a string, in ms, s, m or h, such as "1.5s", "2m30s" or "720h"`)
	case d%time.Millisecond != 0:
		r.fail("want a duration of whole milliseconds")
	}
	return d.Milliseconds()
}

func (w *writer) millis(n int64) {
	if n > maxMillis || n < -maxMillis {
		w.fail("%s: a duration of %d ms is out of range", w.field, n)
	}
	w.string((time.Duration(n) * time.Millisecond).String())
}

func (r *reader) position() *kvpb.Position {
	p, err := api.ParsePosition(string(r.textAs(`a position as "REVISION.SUB", such as "12.0"`)))
	if err != nil {
		r.fail("%v", err)
	}
	return &kvpb.Position{Revision: p.Revision, Sub: p.Sub}
}

func (w *writer) position(p *kvpb.Position) {
	w.string(api.Position{Revision: p.Revision, Sub: p.Sub}.String())
}

func (r *reader) epoch() *kvpb.Epoch {
	e, err := api.ParseEpoch(r.string())
	if err != nil {
		r.fail("%v", err)
	}
	return &kvpb.Epoch{Term: e.Term, N: e.N}
}

func (w *writer) epoch(e *kvpb.Epoch) { w.string(api.Epoch{Term: e.Term, N: e.N}.String()) }
