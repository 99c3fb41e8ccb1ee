package manage

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/kvorum/kvorum/internal/admin/prefixrule"
	"github.com/kvorum/kvorum/internal/input/userinput"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

const literalLabel = "Use the prefix literally"

var (
	prefixField = page.Field{Name: "prefix", Label: "Prefix", Hint: "Such as /app/. Without the last slash, it would also select /apple."}
	// literalField is the console's --any-prefix.
	literalField = page.Field{Name: "literal", Label: literalLabel + ", even if it has no name or no final separator", Type: page.FieldCheckbox}
)

// checkPrefix refuses a prefix that probably selects other keys than the visitor means, unless literalField is selected.
func checkPrefix(f *page.FormView, prefix string) {
	if !f.Posted || f.Has(literalField.Name) {
		return
	}
	refusal, refused := errors.AsType[*prefixrule.Error](prefixrule.Check(prefix))
	if !refused {
		f.Warn(userinput.KeyWarning(prefix))
		return
	}
	way := fmt.Sprintf("If you mean that, select %q.", literalLabel)
	if refusal.Suggestion != "" && f.Shows(prefixField.Name, "key") {
		way = fmt.Sprintf("Enter %q, or select %q.", refusal.Suggestion, literalLabel)
	}
	f.Refuse(&page.Error{Status: http.StatusBadRequest, Title: "Nothing was changed", Text: "Check the prefix: " + refusal.Reason + ". " + way, Lasts: true})
}

// checkEntry checks the prefix of a form that creates or edits a quota or rule. New does not replace an entry that exists, and
// Edit accepts the prefix that the entry has.
func checkEntry(v *page.Visit, f *page.FormView, what string, exists bool) error {
	prefix := f.Get(prefixField.Name)
	switch {
	case !exists:
		checkPrefix(f, prefix)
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
