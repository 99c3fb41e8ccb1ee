package render

import (
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"
	"strconv"
	"strings"
	"text/template"
)

// numberBits is the precision with which numbers are compared: enough for any 64-bit integer and any float64.
const numberBits = 256

// number is a number from JSON other than zero. It keeps its text, so 1.10 is printed as 1.10.
type number string

// zero is a number from JSON such as 0 or 0.0. A template takes a value for false only if it is empty, so the slice has the
// length 0, and keeps the text in its capacity.
type zero []byte

func (n number) MarshalJSON() ([]byte, error) { return []byte(n), nil }
func (z zero) MarshalJSON() ([]byte, error)   { return z[:cap(z)], nil }

// The methods of json.Number, which templates can call.
func (n number) String() string            { return string(n) }
func (n number) Int64() (int64, error)     { return json.Number(n).Int64() }
func (n number) Float64() (float64, error) { return json.Number(n).Float64() }
func (z zero) String() string              { return string(z[:cap(z)]) }
func (z zero) Int64() (int64, error)       { return json.Number(z.String()).Int64() }
func (z zero) Float64() (float64, error)   { return json.Number(z.String()).Float64() }

// Format makes the numeric verbs of printf work.
func (n number) Format(f fmt.State, verb rune) {
	var v any = string(n)
	if !strings.ContainsRune("vsq", verb) {
		v, _ = strconv.ParseFloat(string(n), 64) // out of range, it is infinite
		if whole, ok := new(big.Int).SetString(string(n), 10); ok && !strings.ContainsRune("eEfFgG", verb) {
			v = whole
		}
	}
	fmt.Fprintf(f, fmt.FormatString(f, verb), v)
}

func (z zero) Format(f fmt.State, verb rune) { number(z.String()).Format(f, verb) }

// asText replaces a number from JSON with its text.
func asText(v any) any {
	switch v.(type) {
	case number, zero:
		return fmt.Sprint(v)
	}
	return v
}

// sprint is the function print, which puts no space beside a text or a number from JSON.
func sprint(args ...any) string {
	for i := range args {
		args[i] = asText(args[i])
	}
	return fmt.Sprint(args...)
}

// withNumbers replaces each json.Number in a decoded value, which a template would take for text.
func withNumbers(v any) any {
	switch v := v.(type) {
	case json.Number:
		if n, ok := numeric(number(v)); ok && n.Sign() == 0 {
			return zero(v)[:0:len(v)]
		}
		return number(v)
	case []any:
		for i := range v {
			v[i] = withNumbers(v[i])
		}
	case map[string]any:
		for name := range v {
			v[name] = withNumbers(v[name])
		}
	}
	return v
}

// numeric returns the value of a number from JSON, from the template's text or from a function.
func numeric(v any) (*big.Float, bool) {
	switch v.(type) {
	case number, zero, int, int64, uint8, float64:
		n, _, err := big.ParseFloat(fmt.Sprint(v), 10, numberBits, big.ToNearestEven)
		return n, err == nil
	}
	return nil, false
}

// comparisons replace those of text/template, which would compare the numbers from JSON as text.
func comparisons() template.FuncMap {
	ordered := func(holds func(order int) bool) any {
		return func(a, b any) (bool, error) {
			order, err := compare(a, b)
			return holds(order), err
		}
	}
	return template.FuncMap{
		"eq": equal,
		"ne": func(a, b any) (bool, error) {
			same, err := equal(a, b)
			return !same, err
		},
		"lt": ordered(func(order int) bool { return order < 0 }), "le": ordered(func(order int) bool { return order <= 0 }),
		"gt": ordered(func(order int) bool { return order > 0 }), "ge": ordered(func(order int) bool { return order >= 0 }),
	}
}

// operand returns the value of v for a comparison with other. A text, such as the value of a key, counts as a number if other is a
// number from JSON.
func operand(v, other any) (*big.Float, bool) {
	switch other.(type) {
	case number, zero:
		if text, ok := v.(string); ok {
			v = number(text)
		}
	}
	return numeric(v)
}

// compare orders two numbers or two texts.
func compare(a, b any) (int, error) {
	x, aIsNumber := operand(a, b)
	y, bIsNumber := operand(b, a)
	if aIsNumber && bIsNumber {
		return x.Cmp(y), nil
	}
	s, aIsText := a.(string)
	t, bIsText := b.(string)
	if aIsText && bIsText {
		return strings.Compare(s, t), nil
	}
	return 0, fmt.Errorf("want two numbers or two texts, not %T and %T: json makes a number of a text, and print a text of a number", a, b)
}

// equal reports whether a equals b or one of the others. A number from JSON equals the text with which it is written.
func equal(a, b any, others ...any) (bool, error) {
	_, aIsText := a.(string)
	_, bIsText := b.(string)
	order, err := compare(a, b)
	if aIsText || bIsText {
		order, err = compare(asText(a), asText(b))
	}
	same := err == nil && order == 0
	switch {
	case a == nil || b == nil, reflect.TypeOf(a) == reflect.TypeOf(b) && err != nil && reflect.TypeOf(a).Comparable():
		same = a == b
	case err != nil:
		return false, err
	}
	if same || len(others) == 0 {
		return same, nil
	}
	return equal(a, others[0], others[1:]...)
}
