package kvjson

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
)

// maxDepth bounds how deep values nest: three levels for each nested
// transaction, and every transaction of a nesting has an operation at least.
const maxDepth = 3*api.MaxTxnOps + 8

// reader reads JSON text. The first mistake stays in err; after it every
// method returns at once, with a zero value.
type reader struct {
	data    []byte
	pos     int
	depth   int
	items   int  // of all arrays so far
	tooMany bool // err is about their number
	in      object
	seen    []string  // names of the known fields so far, of all objects around pos
	lenient bool      // unknown fields are skipped
	asked   *[]string // if not nil, it collects the names of the fields that are looked for
	err     *api.Error
	path    string // of the mistake, without the leading $: put together on the way out of it
}

// object is the state of the innermost object.
type object struct {
	more   bool   // a field's value comes next
	name   []byte // of that field, without inBase64
	base64 bool   // the name ended in inBase64
	seen   int    // length of the reader's seen where the object began
	// Values of fields that the object's message does not have.
	prefix   bool
	revision int64
}

// readers are used again, with the memory of seen.
var readers = sync.Pool{New: func() any { return new(reader) }}

func newReader(data []byte) *reader {
	r := readers.Get().(*reader)
	*r = reader{data: data, seen: r.seen[:0]}
	return r
}

func (r *reader) fail(format string, args ...any) {
	if r.err == nil {
		r.err = api.Errorf(api.KindBadRequest, format, args...)
	}
}

// finish returns the error, if any. The text must have ended. r is not used after it.
func (r *reader) finish() error {
	defer readers.Put(r)
	if c := r.peek(); r.err == nil && c != end {
		r.fail("%s after the end of the JSON value", describe(c))
	}
	if r.err != nil {
		r.err.Message = "$" + r.path + ": " + r.err.Message
		return r.err
	}
	return nil
}

// object reads m. It returns false for a message that it does not know.
func (r *reader) object(m proto.Message) (known bool) {
	outer := r.in
	r.in = object{seen: len(r.seen), revision: -1}
	if r.depth == 0 && r.peek() == end {
		r.fail("want '{', got the end of the body: %s", offer(m))
	}
	r.enter('{')
	r.next()
	for {
		// This reads every field that comes in the order of m's list.
		at := r.pos
		known = fields{r: r}.message(m)
		if r.err != nil || !r.in.more {
			break
		}
		if r.pos == at {
			r.unknown(m)
		}
	}
	r.check(m)
	if r.err != nil && r.in.more {
		r.path = step(r.in) + r.path
	}
	r.seen = r.seen[:r.in.seen]
	r.in = outer
	return known
}

// next reads the name of the next field, or the end of the object.
func (r *reader) next() {
	if r.err != nil {
		return
	}
	o := &r.in
	if o.more = r.more(!o.more, '}'); !o.more {
		return
	}
	name := r.text()
	r.take(':')
	o.more = r.err == nil
	o.name, o.base64 = bytes.CutSuffix(name, []byte(inBase64))
	if r.given(string(o.name)) {
		r.fail("given twice, or both as text and as base64")
	}
}

// unknown passes over a field that the object's message does not have.
func (r *reader) unknown(m proto.Message) {
	if !r.lenient {
		r.fail("unknown field: %s", offer(m))
		return
	}
	r.skip()
	r.next()
}

// offer names the fields that m takes.
func offer(m proto.Message) string {
	var names []string
	fields{r: &reader{asked: &names}}.message(m)
	if len(names) == 0 {
		return "this object has no fields"
	}
	return "the fields are " + strings.Join(names, ", ")
}

// at tells whether the value of the field called name comes next.
func (r *reader) at(name string) bool {
	if r.asked != nil {
		*r.asked = append(*r.asked, name)
	}
	return string(r.in.name) == name && r.in.more
}

// done goes on to the next field after a value was read.
func (r *reader) done(name string) bool {
	r.seen = append(r.seen, name)
	r.next()
	return true
}

// given tells whether the object has had the field.
func (r *reader) given(name string) bool { return slices.Contains(r.seen[r.in.seen:], name) }

// array reads an array; item reads one of its values.
func (r *reader) array(item func()) {
	r.enter('[')
	for i := 0; r.more(i == 0, ']'); i++ {
		if r.items++; !r.lenient && (i == api.MaxListElements || r.items > api.MaxRequestElements) {
			r.fail("too many elements")
			r.tooMany = true
			return
		}
		if item(); r.err != nil {
			r.path = "[" + strconv.Itoa(i) + "]" + r.path
		}
	}
}

// enter reads the beginning of an object or array.
func (r *reader) enter(open rune) {
	r.take(open)
	if r.depth++; r.depth > maxDepth {
		r.fail("nested too deeply")
	}
}

// more reads what stands before the next item of an object or array, or its end.
func (r *reader) more(first bool, shut rune) bool {
	c := r.peek()
	switch {
	case first && c != shut:
	case !first && c == ',':
		r.pos++
	default:
		r.take(shut)
		r.depth--
		return false
	}
	return r.err == nil
}

// skip reads a value of any kind and forgets it.
func (r *reader) skip() {
	switch r.peek() {
	case '{':
		r.object(nothing{})
	case '[':
		r.array(r.skip)
	case '"':
		r.text()
	default:
		if word := r.word(); !json.Valid(word) {
			r.fail("malformed value")
		}
	}
}

// nothing is a message without fields.
type nothing struct{ proto.Message }

// simpleName matches the names that a path can have without quotes.
var simpleName = regexp.MustCompile(`^\w+$`)

// step is the part of a path that leads to a field. A client's own names are quoted
// and cut.
func step(o object) string {
	name := string(o.name)
	if o.base64 {
		name += inBase64
	}
	const longest = 40
	switch {
	case simpleName.MatchString(name) && len(name) <= longest:
		return "." + name
	case len(name) > longest:
		name = name[:longest] + "..."
	}
	return "[" + strconv.QuoteToASCII(name) + "]"
}
