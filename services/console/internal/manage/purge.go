package manage

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/kvorum/kvorum/internal/admin"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

var compactField = page.Field{Name: "compact", Label: "Compact the history of all keys", Type: page.FieldCheckbox}

var PurgeForm = page.Form{
	Title: "Purge earlier versions?", Text: "They are removed for good, whichever rule keeps them. Current values and the rules stay.",
	Button: "Purge versions", Danger: true, Back: "/retention", About: "prefix", Fields: []page.Field{literalField, compactField}, Load: loadPurge,
}

func loadPurge(v *page.Visit, f *page.FormView) error {
	keys, err := purgedKeys(v, f)
	if err != nil {
		return err
	}
	ctx, cancel := v.Prolonged()
	defer cancel()
	plan, err := admin.PreparePurge(ctx, v.Client, keys)
	if err != nil || plan.Last == (api.Position{}) {
		return cmp.Or(err, page.NotFound("No versions are stored."))
	}
	f.Figure("Last change", "revision "+display.Count(plan.Last.Revision))
	if plan.CompactTo == 0 || plan.Hides {
		f.Omit(compactField.Name)
	} else {
		f.Notes = append(f.Notes, "The history still has earlier values. To remove them, the history of all keys must be compacted to revision "+
			display.Count(plan.CompactTo)+". After that, no key can be read or restored as of an earlier revision, unless a rule retains it.")
	}
	return f.ConfirmChanging(v, func() error { return commitPurge(v, f, plan) }, keys, plan.Last)
}

// purgedKeys returns the key or prefix that the URL names.
func purgedKeys(v *page.Visit, f *page.FormView) (client.Span, error) {
	if key := v.Query("key"); key != "" {
		f.Subject, f.Back = key, page.Href("/history", "key", key)
		f.Omit(literalField.Name)
		return client.Key(key), nil
	}
	if !v.R.URL.Query().Has("prefix") {
		return client.Span{}, page.BadRequest("The URL is missing a key or prefix.")
	}
	if admin.CheckPrefix(f.Subject) == nil {
		f.Omit(literalField.Name)
	} else {
		checkPrefix(f, prefixField.Name)
	}
	_, err := loadRule(v, f)
	return client.Prefix(f.Subject), err
}

func commitPurge(v *page.Visit, f *page.FormView, plan *admin.PurgePlan) error {
	ctx, cancel := v.Prolonged()
	defer cancel()
	r, err := plan.Commit(ctx, v.Client, f.Has(compactField.Name) && !plan.Hides)
	switch {
	case errors.Is(err, admin.ErrNeedsCompaction):
		return &page.Error{
			Status: http.StatusConflict, Title: "Nothing was purged", Lasts: true,
			Text: `Earlier values would stay readable in the history. To remove them, select "` + compactField.Label + `".`,
		}
	case errors.Is(err, client.ErrPermissionDenied):
		return err
	case err != nil:
		return &page.Error{Status: page.ErrorOf(err).Status, Title: "The purge did not finish", Text: "Some versions may be gone. Repeat it.", Cause: page.Cause(err), Lasts: true}
	}
	f.Done = "Purged " + display.Many(r.Purged, "retained version", "retained versions")
	if r.CompactTo != 0 {
		f.Done += ". Within a minute, the earlier values can no longer be read."
		return nil
	}
	if plan.CompactTo != 0 {
		f.Done += ", and compacted the history to revision " + display.Count(plan.CompactTo)
	}
	f.Done += ". The earlier values can no longer be read."
	return nil
}
