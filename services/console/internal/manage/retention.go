package manage

import (
	"cmp"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

func RetentionTable(v *page.Visit, r *page.Rights) (*page.Table, error) {
	rules, err := v.RetentionRules(v.Ctx)
	t := &page.Table{
		Title: "Retention rules", Text: "A rule keeps earlier versions of keys beyond compaction.", Empty: "There are no retention rules.",
		Columns: []page.Column{{Name: "Prefix"}, {Name: "Versions", Class: "num"}, {Name: "For", Class: "num"}, {Name: "Retained", Class: "num"}, {Name: "Size", Class: "num"}, {Name: "Source"}},
	}
	if r.Root {
		t.Actions = []page.Action{{Name: "New rule", Href: "/set-rule"}}
	}
	for _, rule := range rules {
		row := page.Row{Link: page.Href("/keys", "prefix", rule.Prefix), Cells: []page.Cell{
			{rule.Prefix}, {display.Count(rule.Versions)}, {page.DurationField(rule.For)}, {display.Count(rule.Retained)}, {display.Size(rule.RetainedBytes)}, {"rule"},
		}}
		if rule.Bucket {
			row.Cells[5] = page.Cell{"bucket"}
		} else if r.Root {
			row.Actions = []page.Action{
				{Name: "Edit", Href: page.Href("/set-rule", "prefix", rule.Prefix)},
				{Name: "Purge", Href: page.Href("/purge", "prefix", rule.Prefix), Danger: true}, {Name: "Remove", Href: page.Href("/remove-rule", "prefix", rule.Prefix), Danger: true},
			}
		}
		t.Rows = append(t.Rows, row)
	}
	return t, err
}

// loadRule reads and shows the rule of the form's prefix; it is zero if there is none.
func loadRule(v *page.Visit, f *page.FormView) (client.RetentionRule, error) {
	rules, err := v.RetentionRules(v.Ctx)
	for _, r := range rules {
		if f.Has("prefix") && r.Prefix == f.Get("prefix") && !r.Bucket {
			f.Figure("Current rule", display.Many(r.Versions, "version", "versions")+", for "+cmp.Or(page.DurationField(r.For), "unlimited time"))
			f.Figure("Retained", display.Many(r.Retained, "version", "versions")+", "+display.Size(r.RetainedBytes))
			return r, nil
		}
	}
	return client.RetentionRule{}, err
}

var SetRuleForm = page.Form{
	Title: "Retention rule", Text: "Lowering a rule removes the versions that no other rule keeps.", Button: "Save rule", Back: "/retention", About: "prefix",
	Fields: []page.Field{
		prefixField, literalField,
		{Name: "versions", Label: "Versions", Hint: "Per key, including the current one and deletes."},
		{Name: "for", Label: "For at most", Hint: "After a version was replaced, such as 12h or 30d. Empty means no limit."},
	},
	Load: func(v *page.Visit, f *page.FormView) error {
		old, err := loadRule(v, f)
		if err != nil {
			return err
		}
		if err := checkEntry(v, f, "rule", old.Versions != 0); err != nil {
			return err
		}
		f.Initial("versions", page.NumberField(old.Versions))
		f.Initial("for", page.DurationField(old.For))
		versions, age := f.Number("versions"), f.Duration("for")
		f.Require(versions >= 1 && versions <= api.MaxRetainedVersions, "versions", "enter a number from 1 to %d", api.MaxRetainedVersions)
		f.Require(age.Milliseconds() <= api.MaxRetainMillis, "for", "enter at most %s, or leave it empty", page.DurationField(display.Millis(api.MaxRetainMillis)))
		f.Confirm(func() error { return v.Retain(v.Ctx, f.Get("prefix"), versions, age) }, old.Revision, old.Versions, old.For)
		return nil
	},
}

var RemoveRuleForm = page.Form{
	Title: "Remove this rule?", Text: "The versions that only this rule keeps are removed for good.", Button: "Remove rule", Danger: true, Back: "/retention", About: "prefix",
	Load: func(v *page.Visit, f *page.FormView) error {
		old, err := loadRule(v, f)
		if err != nil || old.Versions == 0 {
			return cmp.Or(err, page.NotFound("This prefix has no rule."))
		}
		f.Confirm(func() error { return v.RemoveRetention(v.Ctx, old.Prefix) }, old.Revision, old.Versions, old.For)
		return nil
	},
}
