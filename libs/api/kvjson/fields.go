package kvjson

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// fields lets a single list of a message's fields serve for both decoding and encoding JSON. It decodes if r is set, and encodes
// if w is set.
//
// There is a method for each type of value. It takes the field's JSON name, a pointer to the value, and whether a zero value is
// written (always or filled). It returns true if it has decoded the field. Encoding never modifies the message, which other
// goroutines may be reading.
type fields struct {
	r *reader
	w *writer
}

const (
	always = true  // zero values are written
	filled = false // zero values are left out
)

func (f fields) bool(name string, v *bool, zero bool) bool {
	return value(f, name, v, zero, (*reader).bool, (*writer).bool)
}

func (f fields) int64(name string, v *int64, zero bool) bool {
	return value(f, name, v, zero, (*reader).int64, (*writer).int64)
}

func (f fields) uint64(name string, v *uint64, zero bool) bool {
	return value(f, name, v, zero, (*reader).uint64, (*writer).uint64)
}

func (f fields) string(name string, v *string, zero bool) bool {
	return value(f, name, v, zero, (*reader).string, (*writer).string)
}

// node reads or writes the id of a node or a cluster, as 16 hexadecimal digits.
func (f fields) node(name string, v *uint64, zero bool) bool {
	return value(f, name, v, zero, (*reader).hex, (*writer).hex)
}

func (f fields) leaseID(name string, v *int64, zero bool) bool {
	return value(f, name, v, zero, (*reader).leaseID, (*writer).leaseID)
}

func (f fields) millis(name string, v *int64, zero bool) bool {
	return value(f, name, v, zero, (*reader).millis, (*writer).millis)
}

func (f fields) position(name string, v **kvpb.Position) bool {
	return value(f, name, v, filled, (*reader).position, (*writer).position)
}

func (f fields) epoch(name string, v **kvpb.Epoch) bool {
	return value(f, name, v, filled, (*reader).epoch, (*writer).epoch)
}

// bytes reads or writes a key or value: as text, or as base64 if the field's name ends with inBase64.
func (f fields) bytes(name string, v *[]byte, zero bool) bool {
	if f.r != nil && f.r.at(name) {
		*v = f.r.bytes()
		return f.r.done(name)
	}
	if f.w != nil && (zero || len(*v) > 0) {
		f.w.bytes(name, *v)
	}
	return false
}

// enum reads or writes an enum value as a string. The value is an index into names.
func enum[T ~int32](f fields, name string, v *T, zero bool, names []string) {
	if f.reads(name) {
		*v = T(f.r.oneOf(names))
		f.r.done(name)
	} else if f.writes(name, zero || *v != 0) {
		f.w.oneOf(names, int(*v))
	}
}

// message reads or writes a nested object. A nil message is left out.
func message[M any, P pointer[M]](f fields, name string, v *P) bool {
	return value(f, name, v, filled, readMessage[M, P], writeMessage[P])
}

func messages[M any, P pointer[M]](f fields, name string, v *[]P, zero bool) {
	list(f, name, v, zero, readMessage[M, P], writeMessage[P])
}

// pointer is a pointer to the message M.
type pointer[M any] interface {
	*M
	proto.Message
}

func readMessage[M any, P pointer[M]](r *reader) P {
	m := P(new(M))
	r.object(m)
	return m
}

func writeMessage[P proto.Message](w *writer, m P) { w.object(m) }

// list reads or writes an array. The functions read and write handle one element.
func list[T any](f fields, name string, v *[]T, zero bool, read func(*reader) T, write func(*writer, T)) {
	if f.reads(name) {
		f.r.array(func() { *v = append(*v, read(f.r)) })
		f.r.done(name)
	} else if f.writes(name, zero || len(*v) > 0) {
		f.w.array(len(*v), func(i int) { write(f.w, (*v)[i]) })
	}
}

// value reads or writes a field of any type. The functions read and write handle the field's value.
func value[T comparable](f fields, name string, v *T, zero bool, read func(*reader) T, write func(*writer, T)) bool {
	if f.reads(name) {
		*v = read(f.r)
		return f.r.done(name)
	}
	var none T
	if f.writes(name, zero || *v != none) {
		write(f.w, *v)
	}
	return false
}

// reads reports whether f is decoding and has arrived at the field with this name.
func (f fields) reads(name string) bool { return f.r != nil && f.r.at(name) && !f.r.in.base64 }

// writes reports whether f is encoding and given is true, which means that the field belongs in the output. If so, it writes the
// field's name, and the caller must write the value.
func (f fields) writes(name string, given bool) bool {
	if f.w == nil || !given {
		return false
	}
	f.w.name(name)
	return true
}
