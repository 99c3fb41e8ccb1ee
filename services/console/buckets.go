package console

import (
	"cmp"
	"encoding/json"
	"errors"
	"math"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
)

func bucketsTable(v *visit, r *rights) (*table, error) {
	t := &table{
		Title: "Buckets", Text: "The bucket NAME of the NATS KeyValue API consists of the keys below /NAME/.", Empty: "There are no buckets.",
		Columns: []column{{Name: "Name"}, {"History", "num"}, {"TTL", "num"}, {"Entries", "num"}, {"Size", "num"}},
	}
	if r.MayChangeSome("/") {
		t.Actions = []action{{Name: "New bucket", Href: "/set-bucket"}}
	}
	if !r.readsAll() {
		t.Text += " You see the buckets in which you may read or write a key."
		t.Empty = "There are no buckets that you may access."
	}
	for {
		var page kvpb.BucketListResponse
		if err := v.Call(v.ctx, api.SubjectBucketList, &kvpb.BucketListRequest{Offset: int64(len(t.Rows))}, &page); err != nil {
			return nil, err
		}
		for _, b := range page.GetBuckets() {
			name, settings := b.GetName(), b.GetSettings()
			row := tableRow{Link: href("/keys", "prefix", api.BucketPrefix(name)), Cells: []cell{{name}, {display.Count(max(settings.GetHistory(), 1))}, {durationField(display.Millis(settings.GetTtlMillis()))}, nil, nil}}
			if state := b.GetState(); !state.GetHidden() {
				row.Cells[3], row.Cells[4] = cell{display.Count(state.GetEntries())}, cell{display.Size(state.GetBytes())}
			}
			if !b.GetState().GetHidden() && r.MayChangeAll(api.BucketPrefix(name)) {
				row.Actions = []action{{Name: "Edit", Href: href("/set-bucket", "name", name)}, {"Delete", href("/delete-bucket", "name", name), true}}
			}
			t.Rows = append(t.Rows, row)
		}
		if len(page.GetBuckets()) == 0 || int64(len(t.Rows)) >= page.GetTotal() {
			return t, nil
		}
	}
}

// bucket reads and shows the bucket that the URL names.
func (f *formView) bucket(v *visit) (*kvpb.Bucket, error) {
	var resp kvpb.BucketResponse
	err := v.Call(v.ctx, api.SubjectBucketInfo, &kvpb.BucketInfoRequest{Name: f.Subject}, &resp)
	if errors.Is(err, client.ErrNotFound) {
		return nil, notFound("This bucket does not exist.")
	} else if err != nil {
		return nil, err
	}
	b := resp.GetBucket()
	f.figure("History", display.Count(max(b.GetSettings().GetHistory(), 1)))
	f.figure("Time to live", durationField(display.Millis(b.GetSettings().GetTtlMillis())))
	f.figure("Largest value", sizeField(b.GetSettings().GetMaxValueBytes()))
	f.figure("Quota", sizeField(b.GetSettings().GetMaxBytes()))
	f.figure("Entries", display.Count(b.GetState().GetEntries()))
	return b, nil
}

var setBucketForm = form{
	Title: "Bucket", Button: "Save bucket", Back: "/buckets", About: "name",
	Fields: []field{
		{Name: "name", Label: "Name", Hint: "Letters, digits, - and _."},
		{Name: "history", Label: "History", Hint: "Entries per key, from 1 to 64."},
		{Name: "ttl", Label: "Time to live", Hint: "Such as 90s, 12h or 30d. Empty means none."},
		{Name: "max-value", Label: "Largest value", Hint: "Such as 64KiB. Empty means the store's limit."},
		{Name: "max-bytes", Label: "Quota", Hint: "Size of all entries, such as 1GiB. Empty means none."},
	},
	load: func(v *visit, f *formView) (err error) {
		b, update := &kvpb.Bucket{Name: f.get("name")}, f.Subject != ""
		f.Title, f.Text = "New bucket", "It adopts the keys that exist below /NAME/."
		if update {
			f.Title, f.Text = "Edit bucket", "A shorter history or time to live removes entries and keys that exist."
			if b, err = f.bucket(v); err != nil {
				return err
			}
		}
		old := b.GetSettings()
		f.initial("history", numberField(max(old.GetHistory(), 1)))
		f.initial("ttl", durationField(display.Millis(old.GetTtlMillis())))
		f.initial("max-value", sizeField(old.GetMaxValueBytes()))
		f.initial("max-bytes", sizeField(old.GetMaxBytes()))
		// Convert the settings as the KeyValue API does, so that its clients see the same settings.
		config := jsapi.InfoOf(b).Config
		_, stored := jsapi.StoredConfig(b)
		native := update && !stored
		if native { // the bucket was not configured through the KeyValue API, whose rules must not change settings that this form hides
			config = jsapi.StreamConfig{Name: config.Name, Subjects: config.Subjects, AllowMsgTTL: config.AllowMsgTTL}
		}
		if ttl := f.duration("ttl"); ttl != config.MaxAge {
			config.MaxAge, config.DuplicateWindow = ttl, 0
		}
		config.MaxBytes = f.size("max-bytes")
		if config.MaxBytes > 0 {
			config.Discard = "new" // a quota refuses writes
		}
		config.History, config.MaxMsgSize = f.number("history"), int32(min(f.size("max-value"), math.MaxInt32))
		f.confirm(func() error {
			body, err := json.Marshal(config)
			if err = cmp.Or(err, api.CheckBucketName(b.GetName())); err != nil {
				return err
			}
			settings, err := jsapi.ParseSettings(b.GetName(), body)
			if err != nil {
				return badRequest(err.Error())
			}
			settings.MarkerMillis = old.GetMarkerMillis()
			if native {
				settings.Config, settings.ExpiryMarkerMillis = old.GetConfig(), old.GetExpiryMarkerMillis()
			}
			return v.Call(v.ctx, api.SubjectBucketSet, &kvpb.BucketSetRequest{Name: b.GetName(), Settings: settings, Update: update}, new(kvpb.BucketResponse))
		}, b.GetId(), old.String())
		return nil
	},
}

var deleteBucketForm = form{
	Title: "Delete this bucket?", Text: "Its keys are deleted with their history. Adopted keys, which were not created through the bucket, stay. This cannot be undone.",
	Button: "Delete bucket", Danger: true, Back: "/buckets", About: "name",
	load: func(v *visit, f *formView) error {
		b, err := f.bucket(v)
		if err != nil {
			return err
		}
		f.confirm(func() error {
			var step kvpb.BucketPurgeResponse
			err := v.Call(v.ctx, api.SubjectBucketDelete, &kvpb.BucketDeleteRequest{Bucket: b.GetName()}, &step)
			if len(step.GetNext()) > 0 {
				f.Done = "The bucket is deleted. Requests for its keys wait until the cluster has removed them all."
			}
			return err
		}, b.GetId(), b.GetState().GetLastRevision())
		return nil
	},
}
