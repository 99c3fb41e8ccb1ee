package manage

import (
	"encoding/json"
	"errors"
	"math"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

func BucketsTable(v *page.Visit, r *page.Rights) (*page.Table, error) {
	t := &page.Table{
		Title: "Buckets", Text: "The bucket NAME of the NATS KeyValue API consists of the keys below /NAME/.", Empty: "There are no buckets.",
		Columns: []page.Column{{Name: "Name"}, {Name: "History", Class: "num"}, {Name: "TTL", Class: "num"}, {Name: "Entries", Class: "num"}, {Name: "Size", Class: "num"}},
	}
	if r.MayChangeSome("/") {
		t.Actions = []page.Action{{Name: "New bucket", Href: "/set-bucket"}}
	}
	if !r.ReadsAll() {
		t.Text += " You see the buckets in which you may read or write a key."
		t.Empty = "There are no buckets that you may access."
	}
	for {
		var reply kvpb.BucketListResponse
		if err := v.Call(v.Ctx, api.SubjectBucketList, &kvpb.BucketListRequest{Offset: int64(len(t.Rows))}, &reply); err != nil {
			return nil, err
		}
		for _, b := range reply.GetBuckets() {
			name, settings := b.GetName(), b.GetSettings()
			row := page.Row{Link: page.Href("/keys", "prefix", api.BucketPrefix(name)), Cells: []page.Cell{{name}, {display.Count(max(settings.GetHistory(), 1))}, {page.DurationField(display.Millis(settings.GetTtlMillis()))}, nil, nil}}
			if state := b.GetState(); !state.GetHidden() {
				row.Cells[3], row.Cells[4] = page.Cell{display.Count(state.GetEntries())}, page.Cell{display.Size(state.GetBytes())}
			}
			if !b.GetState().GetHidden() && r.MayChangeAll(api.BucketPrefix(name)) {
				row.Actions = []page.Action{{Name: "Edit", Href: page.Href("/set-bucket", "name", name)}, {Name: "Delete", Href: page.Href("/delete-bucket", "name", name), Danger: true}}
			}
			t.Rows = append(t.Rows, row)
		}
		if len(reply.GetBuckets()) == 0 || int64(len(t.Rows)) >= reply.GetTotal() {
			return t, nil
		}
	}
}

// loadBucket reads and shows the bucket that the URL names.
func loadBucket(v *page.Visit, f *page.FormView) (*kvpb.Bucket, error) {
	var resp kvpb.BucketResponse
	err := v.Call(v.Ctx, api.SubjectBucketInfo, &kvpb.BucketInfoRequest{Name: f.Subject}, &resp)
	if errors.Is(err, client.ErrNotFound) {
		return nil, page.NotFound("This bucket does not exist.")
	} else if err != nil {
		return nil, err
	}
	b := resp.GetBucket()
	f.Figure("History", display.Count(max(b.GetSettings().GetHistory(), 1)))
	f.Figure("Time to live", page.DurationField(display.Millis(b.GetSettings().GetTtlMillis())))
	f.Figure("Largest value", sizeLimit(b.GetSettings().GetMaxValueBytes()))
	f.Figure("Quota", sizeLimit(b.GetSettings().GetMaxBytes()))
	f.Figure("Entries", display.Count(b.GetState().GetEntries()))
	return b, nil
}

// sizeLimit formats a limit in bytes, or returns "" if there is none.
func sizeLimit(n int64) string {
	if n == 0 {
		return ""
	}
	return display.Size(n)
}

const keyValueOnly = "It applies only to writes through the NATS KeyValue API, so not to those of this console."

var SetBucketForm = page.Form{
	Title: "Bucket", Button: "Save bucket", Back: "/buckets", About: "name",
	Fields: []page.Field{
		{Name: "name", Label: "Name", Hint: "Letters, digits, - and _."},
		{Name: "history", Label: "History", Hint: "Entries per key, from 1 to 64."},
		{Name: "ttl", Label: "Time to live", Hint: "Such as 90s, 12h or 30d. Empty means none. " + keyValueOnly},
		{Name: "max-value", Label: "Largest value", Hint: "Such as 64KiB. Empty means the store's limit. " + keyValueOnly},
		{Name: "max-bytes", Label: "Quota", Hint: "Size of all entries, such as 1GiB. Empty means none."},
	},
	Load: func(v *page.Visit, f *page.FormView) (err error) {
		b, update := &kvpb.Bucket{Name: f.Get("name")}, f.Subject != ""
		f.Title, f.Text = "New bucket", "It adopts the keys that exist below /NAME/."
		if update {
			f.Title, f.Text = "Edit bucket", "A shorter history or time to live removes entries and keys that exist."
			if b, err = loadBucket(v, f); err != nil {
				return err
			}
		}
		old := b.GetSettings()
		f.Initial("history", page.NumberField(max(old.GetHistory(), 1)))
		f.Initial("ttl", page.DurationField(display.Millis(old.GetTtlMillis())))
		f.Initial("max-value", page.SizeField(old.GetMaxValueBytes()))
		f.Initial("max-bytes", page.SizeField(old.GetMaxBytes()))
		// Convert the settings as the KeyValue API does, so that its clients see the same settings.
		config := jsapi.InfoOf(b).Config
		_, stored := jsapi.StoredConfig(b)
		native := update && !stored
		if native { // the bucket was not configured through the KeyValue API, whose rules must not change settings that this form hides
			config = jsapi.StreamConfig{Name: config.Name, Subjects: config.Subjects, AllowMsgTTL: config.AllowMsgTTL}
		}
		if ttl := f.Duration("ttl"); ttl != config.MaxAge {
			config.MaxAge, config.DuplicateWindow = ttl, 0
		}
		config.MaxBytes = f.Size("max-bytes")
		if config.MaxBytes > 0 {
			config.Discard = "new" // a quota refuses writes
		}
		largest := f.Size("max-value")
		config.History, config.MaxMsgSize = f.Number("history"), int32(largest)
		if err := api.CheckBucketName(b.GetName()); err != nil {
			f.Refuse(f.FieldError("name", "%s", page.Cause(err)))
		}
		f.Require(config.History >= 1 && config.History <= api.MaxBucketHistory, "history", "enter a number from 1 to %d", api.MaxBucketHistory)
		f.Require(page.IsTTL(config.MaxAge), "ttl", page.TTLAdvice)
		f.Require(largest <= math.MaxInt32, "max-value", "enter less than 2GiB, or leave it empty")
		f.Confirm(func() error {
			body, err := json.Marshal(config)
			if err != nil {
				return err
			}
			settings, err := jsapi.ParseSettings(b.GetName(), body)
			if err != nil {
				return page.BadRequest(err.Error())
			}
			settings.MarkerMillis = old.GetMarkerMillis()
			if native {
				settings.Config, settings.ExpiryMarkerMillis = old.GetConfig(), old.GetExpiryMarkerMillis()
			}
			return v.Call(v.Ctx, api.SubjectBucketSet, &kvpb.BucketSetRequest{Name: b.GetName(), Settings: settings, Update: update}, new(kvpb.BucketResponse))
		}, b.GetId(), old.String())
		return nil
	},
}

var DeleteBucketForm = page.Form{
	Title: "Delete this bucket?", Text: "Its keys are deleted with their history. Adopted keys, which were not created through the bucket, stay. This cannot be undone.",
	Button: "Delete bucket", Danger: true, Back: "/buckets", About: "name",
	Load: func(v *page.Visit, f *page.FormView) error {
		b, err := loadBucket(v, f)
		if err != nil {
			return err
		}
		return f.ConfirmChanging(v, func() error {
			var step kvpb.BucketPurgeResponse
			err := v.Call(v.Ctx, api.SubjectBucketDelete, &kvpb.BucketDeleteRequest{Bucket: b.GetName()}, &step)
			if len(step.GetNext()) > 0 {
				f.Done = "The bucket is deleted. Requests for its keys wait until the cluster has removed them all."
			}
			return err
		}, b.GetId(), b.GetState().GetLastRevision())
	},
}
