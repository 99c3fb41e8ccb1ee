package console

import (
	"cmp"
	"strings"

	"github.com/kvorum/kvorum/internal/admin/sizes"
	"github.com/kvorum/kvorum/internal/input/userinput"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
)

var quotaColumns = []column{{"Size", "num"}, {"Keys", "num"}, {"History", "num"}}

func quotasTable(v *visit, r *rights) (*table, error) {
	quotas, err := v.Quotas(v.ctx)
	t := &table{
		Title: "Quotas", Text: "A write past a quota is refused. Where quotas overlap, all apply.", Empty: "There are no quotas.",
		Columns: append(append([]column{{Name: "Prefix"}}, quotaColumns...), column{Name: "Source"}),
	}
	if r.root {
		t.Actions = []action{{Name: "New quota", Href: "/set-quota"}}
	}
	var exceeded []string
	for _, q := range quotas {
		row, source := tableRow{Link: href("/keys", "prefix", q.Prefix), Cells: []cell{{q.Prefix}}}, "quota"
		for _, text := range sizes.QuotaUsage(q, display.Size, display.Count) {
			row.Cells = append(row.Cells, cell{text})
		}
		if q.Bucket {
			source = "bucket"
		} else if r.root {
			row.Actions = []action{{Name: "Edit", Href: href("/set-quota", "prefix", q.Prefix)}, {"Remove", href("/remove-quota", "prefix", q.Prefix), true}}
		}
		if q.Counting {
			source += ", still counting"
		}
		if q.Hidden {
			source += "; you may not read all its keys"
		}
		if q.Exceeded() {
			exceeded = append(exceeded, q.Prefix)
		}
		row.Cells = append(row.Cells, cell{source})
		t.Rows = append(t.Rows, row)
	}
	if len(exceeded) > 0 {
		t.Alert = "Above the quota, so writes that add to the usage are refused: " + strings.Join(few(exceeded), ", ")
	}
	return t, err
}

// quota reads and shows the limits of the form's prefix; nil if there are none.
func (f *formView) quota(v *visit) (*client.QuotaAmounts, error) {
	quotas, err := v.Quotas(v.ctx)
	for _, q := range quotas {
		if q.Prefix == f.get("prefix") && !q.Bucket {
			for i, text := range sizes.QuotaUsage(q, display.Size, display.Count) {
				f.figure(quotaColumns[i].Name, text)
			}
			return &q.Limit, nil
		}
	}
	return nil, err
}

var setQuotaForm = form{
	Title: "Quota", Text: "An empty limit means none. A quota below the usage refuses only growth.", Button: "Save quota", Back: "/quotas", About: "prefix",
	Fields: []field{
		{Name: "prefix", Label: "Prefix", Hint: "Matched byte by byte, such as /app/.", warning: userinput.SelectionWarning},
		{Name: "bytes", Label: "Size", Hint: "Of keys and values, live and retained, such as 1GiB."},
		{Name: "keys", Label: "Keys"},
		{Name: "history", Label: "History", Hint: "Size of the replaced and deleted values that await compaction."},
	},
	load: func(v *visit, f *formView) error {
		found, err := f.quota(v)
		if err != nil {
			return err
		}
		old := *cmp.Or(found, &client.QuotaAmounts{})
		f.initial("bytes", sizeField(old.Bytes))
		f.initial("keys", numberField(old.Keys))
		f.initial("history", sizeField(old.HistoryBytes))
		limit := client.QuotaAmounts{Bytes: f.size("bytes"), Keys: f.number("keys"), HistoryBytes: f.size("history")}
		f.confirm(func() error {
			if limit == (client.QuotaAmounts{}) {
				return badRequest("Enter at least one limit.")
			}
			_, err := v.SetQuota(v.ctx, f.get("prefix"), limit)
			return err
		}, old)
		return nil
	},
}

var removeQuotaForm = form{
	Title: "Remove this quota?", Text: "The keys stay, and are no longer limited by it.", Button: "Remove quota", Danger: true, Back: "/quotas", About: "prefix",
	load: func(v *visit, f *formView) error {
		old, err := f.quota(v)
		if old == nil {
			return cmp.Or(err, notFound("This prefix has no quota."))
		}
		f.confirm(func() error { return v.RemoveQuota(v.ctx, f.get("prefix")) }, *old)
		return nil
	},
}
