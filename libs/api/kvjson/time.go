package kvjson

import "github.com/kvorum/kvorum/libs/api"

// time reads or writes a Unix time in nanoseconds as RFC 3339. A zero time is left out.
func (f fields) time(name string, v *int64) bool {
	return value(f, name, v, filled, (*reader).time, (*writer).time)
}

func (r *reader) time() int64 {
	nanos, err := api.ParseTime(r.string())
	if err != nil {
		r.fail(`want a time between 1678 and 2262 in a string, such as "2026-12-25T14:00:00Z" (RFC 3339)`)
	}
	return nanos
}

func (w *writer) time(nanos int64) {
	w.b = append(api.AppendTime(append(w.b, '"'), nanos), '"')
}
