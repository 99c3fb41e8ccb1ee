package console

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/internal/input/userinput"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
)

func retentionTable(v *visit, r *rights) (*table, error) {
	rules, err := v.RetentionRules(v.ctx)
	t := &table{
		Title: "Retention rules", Text: "A rule keeps earlier versions of keys beyond compaction.", Empty: "There are no retention rules.",
		Columns: []column{{Name: "Prefix"}, {"Versions", "num"}, {"For", "num"}, {"Retained", "num"}, {"Size", "num"}, {Name: "Source"}},
	}
	if r.root {
		t.Actions = []action{{Name: "New rule", Href: "/set-rule"}}
	}
	for _, rule := range rules {
		row := tableRow{Link: href("/keys", "prefix", rule.Prefix), Cells: []cell{
			{rule.Prefix}, {display.Count(rule.Versions)}, {durationField(rule.For)}, {display.Count(rule.Retained)}, {display.Size(rule.RetainedBytes)}, {"rule"},
		}}
		if rule.Bucket {
			row.Cells[5] = cell{"bucket"}
		} else if r.root {
			row.Actions = []action{
				{Name: "Edit", Href: href("/set-rule", "prefix", rule.Prefix)},
				{"Purge", href("/purge", "prefix", rule.Prefix), true}, {"Remove", href("/remove-rule", "prefix", rule.Prefix), true},
			}
		}
		t.Rows = append(t.Rows, row)
	}
	return t, err
}

// rule reads and shows the rule of the form's prefix; it is zero if there is none.
func (f *formView) rule(v *visit) (client.RetentionRule, error) {
	rules, err := v.RetentionRules(v.ctx)
	for _, r := range rules {
		if r.Prefix == f.get("prefix") && !r.Bucket {
			f.figure("Current rule", display.Many(r.Versions, "version", "versions")+", for "+cmp.Or(durationField(r.For), "unlimited time"))
			f.figure("Retained", display.Many(r.Retained, "version", "versions")+", "+display.Size(r.RetainedBytes))
			return r, nil
		}
	}
	return client.RetentionRule{}, err
}

var setRuleForm = form{
	Title: "Retention rule", Text: "Lowering a rule removes the versions that no other rule keeps.", Button: "Save rule", Back: "/retention", About: "prefix",
	Fields: []field{
		{Name: "prefix", Label: "Prefix", Hint: "Matched byte by byte, such as /app/.", warning: userinput.SelectionWarning},
		{Name: "versions", Label: "Versions", Hint: "Per key, including the current one and deletes."},
		{Name: "for", Label: "For at most", Hint: "After a version was replaced, such as 12h or 30d. Empty means no limit."},
	},
	load: func(v *visit, f *formView) error {
		old, err := f.rule(v)
		if err != nil {
			return err
		}
		f.initial("versions", numberField(old.Versions))
		f.initial("for", durationField(old.For))
		versions, age := f.number("versions"), f.duration("for")
		f.confirm(func() error { return v.Retain(v.ctx, f.get("prefix"), versions, age) }, old.Revision, old.Versions, old.For)
		return nil
	},
}

var removeRuleForm = form{
	Title: "Remove this rule?", Text: "The versions that only this rule keeps are removed for good.", Button: "Remove rule", Danger: true, Back: "/retention", About: "prefix",
	load: func(v *visit, f *formView) error {
		old, err := f.rule(v)
		if err != nil || old.Versions == 0 {
			return cmp.Or(err, notFound("This prefix has no rule."))
		}
		f.confirm(func() error { return v.RemoveRetention(v.ctx, old.Prefix) }, old.Revision, old.Versions, old.For)
		return nil
	},
}

var purgeForm = form{
	Title: "Purge retained versions?", Text: "They are removed for good, whichever rule keeps them. Current values and the rules stay.",
	Button: "Purge versions", Danger: true, Back: "/retention", About: "prefix",
	load: func(v *visit, f *formView) error {
		keys := client.Prefix(v.query("prefix"))
		if key := v.query("key"); key != "" {
			keys, f.Subject, f.Back = client.Key(key), key, href("/history", "key", key)
		} else if f.Subject == "" {
			return badRequest("The URL is missing a key or prefix.")
		} else if _, err := f.rule(v); err != nil {
			return err
		}
		last, err := v.Versions(v.ctx, keys, client.VersionsQuery{Limit: 1, KeysOnly: true})
		if err != nil || len(last.Events) == 0 {
			return cmp.Or(err, notFound("No versions are stored."))
		}
		f.figure("Last change", "revision "+display.Count(last.Events[0].Position.Revision))
		f.confirm(func() error {
			r, err := v.Purge(v.ctx, keys)
			if errors.Is(err, client.ErrPermissionDenied) {
				return err
			} else if err != nil {
				return &pageError{status: troubleOf(err).status, Title: "The purge did not finish", Text: "Some versions may be gone. Repeat it.", Cause: err.Error(), Lasts: true}
			}
			f.Done = "Purged " + display.Many(r.Purged, "version", "versions") + "."
			if r.CompactTo != 0 {
				f.Done += fmt.Sprintf(" Earlier values stay readable until the history is compacted. To do that now, for all keys, run: kvorum compact %d", r.CompactTo)
			}
			return nil
		}, last.Events[0].Position)
		return nil
	},
}
