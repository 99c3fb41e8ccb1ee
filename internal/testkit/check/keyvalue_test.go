package check

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// nativeHistory has a native client write revision n between the times 10n and 10n+1:
// /a at 2, 3 and 4, /b at 5, a delete of /a at 6, and /a again at 7.
func nativeHistory() History {
	var h History
	live := map[string]*kvpb.KeyValue{}
	for i, key := range []string{"/a", "/a", "/a", "/b", "-/a", "/a"} {
		revision := int64(i + 2)
		op := Op{Call: 10 * revision, Return: 10*revision + 1}
		key, deletes := strings.CutPrefix(key, "-")
		e := &kvpb.Event{Kv: &kvpb.KeyValue{Key: []byte(key), ModRevision: revision}, Last: true}
		if deletes {
			e.Type, live[key] = kvpb.Event_DELETE, nil
			op.Request, op.Response = &kvpb.DeleteRangeRequest{Key: e.Kv.Key}, &kvpb.DeleteRangeResponse{Revision: revision, Deleted: 1}
		} else {
			e.Kv.Value, e.Kv.CreateRevision, e.Kv.Version = valueAt(revision), revision, live[key].GetVersion()+1
			if old := live[key]; old != nil {
				e.Kv.CreateRevision = old.CreateRevision
			}
			live[key] = e.Kv
			op.Request, op.Response = &kvpb.PutRequest{Key: e.Kv.Key, Value: e.Kv.Value}, &kvpb.PutResponse{Revision: revision}
		}
		h.Ops, h.Events = append(h.Ops, op), append(h.Events, e)
	}
	return h
}

func valueAt(revision int64) []byte { return []byte{'0' + byte(revision)} }

func wantError(t *testing.T, name string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%s: got %v, want %q", name, err, want)
	}
}

func TestKeyValueCalls(t *testing.T) {
	call := func(method KeyValueMethod, from, until, value, expected, revision int64) KeyValueOp {
		return KeyValueOp{Client: 1, Call: from, Return: until, Method: method, Key: []byte("/a"), Value: valueAt(value), Expected: expected, Revision: revision}
	}
	get := func(from, until, revision int64) KeyValueOp {
		return call(KeyValueGet, from, until, revision, 0, revision)
	}
	for name, c := range map[string]struct {
		instead int64 // the revision whose native request is removed
		calls   []KeyValueOp
		want    string
	}{
		"current gets":                 {0, []KeyValueOp{get(1, 2, 0), get(32, 33, 3), get(25, 45, 2), get(62, 63, 0)}, ""},
		"a stale get":                  {0, []KeyValueOp{get(32, 33, 2)}, "stale or wrong"},
		"a get from the future":        {0, []KeyValueOp{get(22, 23, 3)}, "stale"},
		"a wrong value":                {0, []KeyValueOp{call(KeyValueGet, 32, 33, 2, 0, 3)}, "stale or wrong"},
		"an existing key is not found": {0, []KeyValueOp{get(32, 33, 0)}, "stale"},
		"a get older than another":     {3, []KeyValueOp{call(KeyValuePut, 22, 39, 3, 0, 3), get(24, 25, 3), get(26, 27, 2)}, "stale or wrong"},
		"an update":                    {3, []KeyValueOp{call(KeyValueUpdate, 30, 31, 3, 2, 3)}, ""},
		"an update of a marker":        {7, []KeyValueOp{call(KeyValueUpdate, 70, 71, 7, 6, 7)}, ""},
		"an update of an old revision": {4, []KeyValueOp{call(KeyValueUpdate, 40, 41, 4, 2, 4)}, "conditional write"},
		"the same without an answer":   {4, []KeyValueOp{call(KeyValueUpdate, 40, Unknown, 4, 2, 0)}, "conditional write"},
		"a refused update":             {0, []KeyValueOp{call(KeyValueUpdate, 32, 33, 9, 2, 0)}, ""},
		"a wrongly refused update":     {0, []KeyValueOp{call(KeyValueUpdate, 32, 33, 9, 3, 0)}, "stale"},
		"a refusal that took effect":   {3, []KeyValueOp{call(KeyValueCreate, 30, 31, 3, 0, 0)}, "nobody made"},
		"a create after a delete":      {7, []KeyValueOp{call(KeyValueCreate, 70, 71, 7, 0, 7)}, ""},
		"a create of an existing key":  {3, []KeyValueOp{call(KeyValueCreate, 30, 31, 3, 0, 3)}, "conditional write"},
		"a lost put":                   {0, []KeyValueOp{call(KeyValuePut, 80, 81, 8, 0, 8)}, "lost"},
		"a delete":                     {6, []KeyValueOp{call(KeyValueDelete, 60, 61, 0, 0, 6)}, ""},
		"a delete that was a put":      {7, []KeyValueOp{call(KeyValueDelete, 70, 71, 0, 0, 7)}, "not what was asked for"},
		"a lost delete":                {0, []KeyValueOp{call(KeyValueDelete, 80, 81, 0, 0, 8)}, "lost"},
	} {
		h := nativeHistory()
		h.Ops = slices.DeleteFunc(h.Ops, func(op Op) bool { return op.Call == 10*c.instead })
		h, err := h.WithKeyValue(c.calls)
		if err == nil {
			err = Linearizable(h)
		}
		wantError(t, name, err, c.want)
	}
}

// A failed compare shows a revision too, so a later get must not be placed before that.
func TestKeyValueGetAfterAFailedCompare(t *testing.T) {
	h := nativeHistory()
	h.Ops[3].Return = 59 // of revision 5
	refusal := &api.Error{Kind: api.KindCompareFailed, Revision: 5, ModRevision: 4}
	h.Ops = append(h.Ops, Op{Client: 2, Call: 52, Return: 53, Request: &kvpb.PutRequest{Key: []byte("/a")}, IfRevision: new(int64), Err: refusal})
	h, err := h.WithKeyValue([]KeyValueOp{{Client: 1, Call: 54, Return: 55, Method: KeyValueGet, Key: []byte("/a"), Value: valueAt(4), Revision: 4}})
	wantError(t, "a current get", errors.Join(err, Linearizable(h)), "")
}

// Only a KeyValue delete may delete a key that does not exist.
func TestKeyValueMarkers(t *testing.T) {
	h := nativeHistory()
	h.Events = append(h.Events, &kvpb.Event{Type: kvpb.Event_DELETE, Kv: &kvpb.KeyValue{Key: []byte("/c"), ModRevision: 8}, Last: true})
	marked, err := h.WithKeyValue([]KeyValueOp{{Call: 80, Return: Unknown, Method: KeyValueDelete, Key: []byte("/c")}})
	wantError(t, "a marker", errors.Join(err, Linearizable(marked)), "")

	h.Ops = append(h.Ops, Op{Call: 80, Return: Unknown, Request: &kvpb.DeleteRangeRequest{Key: []byte("/c")}})
	native, err := h.WithKeyValue(nil)
	wantError(t, "a native delete", errors.Join(err, Linearizable(native)), "nobody made")
}

func TestKeyValueWatches(t *testing.T) {
	for name, c := range map[string]struct {
		asked     int64
		initial   int
		revisions []int64 // delivered as soon as they exist, from at on
		at        int64
		change    func(entries []KeyValueEntry)
		want      string
	}{
		"everything":               {revisions: []int64{2, 3, 4, 5, 6, 7}},
		"initial values":           {asked: 52, initial: 2, revisions: []int64{4, 5, 6, 7}},
		"a repeated revision":      {revisions: []int64{2, 3, 3, 4, 5, 6, 7}},
		"beyond the depth":         {revisions: []int64{2, 5, 6, 7}, at: 72},
		"stale initial values":     {asked: 52, initial: 2, revisions: []int64{3, 5, 6, 7}, want: "stale initial"},
		"a missing initial value":  {asked: 52, initial: 1, revisions: []int64{4, 5, 6, 7}, want: "stale initial"},
		"a skipped put":            {revisions: []int64{2, 4, 5, 6, 7}, want: "skipped"},
		"a skipped first put":      {revisions: []int64{3, 4, 5, 6, 7}, want: "skipped"},
		"a skipped delete":         {revisions: []int64{2, 3, 4, 5, 7}, want: "skipped"},
		"out of order":             {revisions: []int64{2, 3, 5, 4, 6, 7}, want: "follows revision 5"},
		"a missing key":            {revisions: []int64{2, 3, 4, 6, 7}, want: "at the end"},
		"a missing last change":    {revisions: []int64{2, 3, 4, 5, 6}, want: "at the end"},
		"a wrong value":            {revisions: []int64{2}, change: func(e []KeyValueEntry) { e[0].Value = nil }, want: "but the change was"},
		"a change of another key":  {revisions: []int64{2}, change: func(e []KeyValueEntry) { e[0].Key = "/b" }, want: "did not change"},
		"a key that is not wanted": {revisions: []int64{2}, change: func(e []KeyValueEntry) { e[0].Key = "/c" }, want: "not watched"},
	} {
		h := nativeHistory()
		w := KeyValueWatch{Matches: func(key string) bool { return key != "/c" }, Asked: c.asked, Initialized: c.asked + 1, Initial: c.initial, Ended: true}
		for _, revision := range c.revisions {
			e := h.Events[revision-2]
			w.Entries = append(w.Entries, KeyValueEntry{At: max(c.at, 10*revision+2), Key: string(e.Kv.Key), Value: e.Kv.Value, Revision: revision, Deleted: absent(e)})
		}
		if c.change != nil {
			c.change(w.Entries)
		}
		wantError(t, name, KeyValueWatches(h, 2, []KeyValueWatch{w}), c.want)
	}
}
