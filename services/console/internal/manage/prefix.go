package manage

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/kvorum/kvorum/internal/admin"
	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

const literalLabel = "Use the prefix literally"

var (
	prefixField = page.Field{Name: "prefix", Label: "Prefix", Hint: "Such as /app/. Without the last slash, it would also select /apple."}
	// literalField is the console's --any-prefix.
	literalField = page.Field{Name: "literal", Label: literalLabel + ", even if it is / or has no final separator", Type: page.FieldCheckbox}
)

// checkPrefix refuses a field's prefix if it probably selects other keys than the visitor means, unless literalField is selected.
func checkPrefix(f *page.FormView, field string) {
	prefix := f.Get(field)
	if !f.Posted || f.Has(literalField.Name) {
		return
	}
	refusal, refused := errors.AsType[*admin.PrefixError](admin.CheckPrefix(prefix))
	if !refused {
		f.Warn(input.KeyWarning(prefix))
		return
	}
	way := fmt.Sprintf("If you mean that, select %q", literalLabel)
	if refusal.Suggestion != "" && f.Shows(field) {
		way = fmt.Sprintf("Enter %q, or select %q", refusal.Suggestion, literalLabel)
	}
	f.Refuse(f.FieldError(field, "%s. %s", refusal.Reason, way))
}

// checkEntry checks the prefix of a form that creates or edits a quota or rule. New does not replace an entry that exists, and
// Edit accepts the prefix that the entry has.
func checkEntry(v *page.Visit, f *page.FormView, what string, exists bool) error {
	prefix := f.Get(prefixField.Name)
	switch {
	case !exists:
		f.Require(prefix != "", prefixField.Name, "a %s needs a prefix, such as /app/", what)
		checkPrefix(f, prefixField.Name)
	case !f.Shows(prefixField.Name):
		f.Omit(literalField.Name)
	default:
		return &page.Error{
			Status: http.StatusConflict, Title: "Nothing was changed", Text: "This prefix already has a " + what + ".", Lasts: true,
			Link: &page.Action{Name: "Edit that " + what, Href: page.Href(v.R.URL.Path, prefixField.Name, prefix)},
		}
	}
	return nil
}
