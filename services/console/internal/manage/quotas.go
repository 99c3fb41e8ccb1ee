package manage

import (
	"cmp"
	"strings"

	"github.com/kvorum/kvorum/internal/admin"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

var quotaColumns = []page.Column{{Name: "Size", Class: "num"}, {Name: "Keys", Class: "num"}, {Name: "History", Class: "num"}}

func QuotasTable(v *page.Visit, r *page.Rights) (*page.Table, error) {
	quotas, err := v.Quotas(v.Ctx)
	t := &page.Table{
		Title: "Quotas", Text: "A write past a quota is refused. Where quotas overlap, all apply.", Empty: "There are no quotas.",
		Columns: append(append([]page.Column{{Name: "Prefix"}}, quotaColumns...), page.Column{Name: "Source"}),
	}
	if r.Root {
		t.Actions = []page.Action{{Name: "New quota", Href: "/set-quota"}}
	}
	var exceeded []string
	for _, q := range quotas {
		row, source := page.Row{Link: page.Href("/keys", "prefix", q.Prefix), Cells: []page.Cell{{q.Prefix}}}, "quota"
		for _, text := range admin.QuotaUsage(q, display.Size, display.Count) {
			row.Cells = append(row.Cells, page.Cell{text})
		}
		if q.Bucket {
			source = "bucket"
		} else if r.Root {
			row.Actions = []page.Action{{Name: "Edit", Href: page.Href("/set-quota", "prefix", q.Prefix)}, {Name: "Remove", Href: page.Href("/remove-quota", "prefix", q.Prefix), Danger: true}}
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
		row.Cells = append(row.Cells, page.Cell{source})
		t.Rows = append(t.Rows, row)
	}
	if len(exceeded) > 0 {
		t.Alert = "Above the quota, so writes that add to the usage are refused: " + strings.Join(page.Few(exceeded), ", ")
	}
	return t, err
}

// loadQuota reads and shows the limits of the form's prefix; nil if there are none.
func loadQuota(v *page.Visit, f *page.FormView) (*client.QuotaAmounts, error) {
	quotas, err := v.Quotas(v.Ctx)
	for _, q := range quotas {
		if f.Has("prefix") && q.Prefix == f.Get("prefix") && !q.Bucket {
			for i, text := range admin.QuotaUsage(q, display.Size, display.Count) {
				f.Figure(quotaColumns[i].Name, text)
			}
			return &q.Limit, nil
		}
	}
	return nil, err
}

var SetQuotaForm = page.Form{
	Title: "Quota", Text: "An empty limit means none. A quota below the usage refuses only growth.", Button: "Save quota", Back: "/quotas", About: "prefix",
	Fields: []page.Field{
		prefixField, literalField,
		{Name: "bytes", Label: "Size", Hint: "Of keys and values, live and retained, such as 1GiB."},
		{Name: "keys", Label: "Keys"},
		{Name: "history", Label: "History", Hint: "Size of the replaced and deleted values that await compaction."},
	},
	Load: func(v *page.Visit, f *page.FormView) error {
		found, err := loadQuota(v, f)
		if err != nil {
			return err
		}
		if err := checkEntry(v, f, "quota", found != nil); err != nil {
			return err
		}
		old := *cmp.Or(found, &client.QuotaAmounts{})
		f.Initial("bytes", page.SizeField(old.Bytes))
		f.Initial("keys", page.NumberField(old.Keys))
		f.Initial("history", page.SizeField(old.HistoryBytes))
		limit := client.QuotaAmounts{Bytes: f.Size("bytes"), Keys: f.Number("keys"), HistoryBytes: f.Size("history")}
		f.Confirm(func() error {
			if limit == (client.QuotaAmounts{}) {
				return page.BadRequest("Enter at least one limit.")
			}
			_, err := v.SetQuota(v.Ctx, f.Get("prefix"), limit)
			return err
		}, old)
		return nil
	},
}

var RemoveQuotaForm = page.Form{
	Title: "Remove this quota?", Text: "The keys stay, and are no longer limited by it.", Button: "Remove quota", Danger: true, Back: "/quotas", About: "prefix",
	Load: func(v *page.Visit, f *page.FormView) error {
		old, err := loadQuota(v, f)
		if old == nil {
			return cmp.Or(err, page.NotFound("This prefix has no quota."))
		}
		f.Confirm(func() error { return v.RemoveQuota(v.Ctx, f.Get("prefix")) }, *old)
		return nil
	},
}
