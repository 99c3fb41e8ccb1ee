package page

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
)

// Form is an action that asks for confirmation. A GET shows the state that the action affects. A POST reads that state again, and
// applies the action only if the state is unchanged. After any failure, the form is shown again with the visitor's input. That
// must work without the cluster, so the list of fields must not depend on a request to the cluster.
type Form struct {
	Title, Text string
	Button      string
	Danger      bool
	Previews    bool   // the fields select the affected state, so the form has a preview button
	Back        string // the page to return to
	// About names the query parameter that holds FormView.Subject, the key, prefix or name that the form is about. That parameter
	// replaces the form's field of the same name. No other field is read from the URL, so that a link cannot supply a value that
	// the page does not show.
	About  string
	Fields []Field
	// Load reads the state, and calls FormView.Confirm if there is something to apply.
	Load func(*Visit, *FormView) error
}

// The types of a field, besides text.
const (
	FieldPassword = "password" // never sent back to the browser; the page's JavaScript keeps it there
	FieldCheckbox = "checkbox"
	FieldOneOf    = "radio"
	FieldAnyOf    = "list"
	FieldHidden   = "hidden"
)

// Field is an input.
type Field struct {
	Name, Label, Hint string
	Type              string
	Options           []string
	Zoned             bool // the field takes a time, so its hint names the time zone
	// Warning returns why an input is valid but probably a mistake, or "". After a warning, the action needs a second click.
	Warning func(string) string
}

var NoteField = Field{Name: "note", Label: "Note", Hint: "Optional. Stored with the change."}

// FormView is a form during one request.
type FormView struct {
	Form
	Action   string
	Subject  string // the key, prefix or name that it is about
	Facts    []fact
	Notes    []string
	Keys     []KeyChange
	KeysCut  bool   // Keys has only the first of the affected keys
	Seen     string // a hash of the state that the page shows
	Target   string // a hash of the identity of a target that may keep changing
	Changing bool   // that target has changed, so the page offers to continue regardless
	Alert    string
	Link     *Action  // belongs to Alert
	Invalid  string   // the name of the field that Alert is about
	Warnings []string // about the visitor's input
	Done     string   // set by apply to report something instead of returning to Back

	Values  url.Values
	Posted  bool
	apply   func() error
	invalid error // the first reason to refuse the input
	// Conflict, if set, replaces ErrChanged, to say what has changed.
	Conflict func() error
	declared []Field // including the omitted ones
}

type fact struct {
	Name   string
	Lines  []string // user-supplied text; a fact has either Lines or Figure
	Figure string
}

// KeyChange is a key that an action affects.
type KeyChange struct {
	Key, What string
	Diff      *display.Comparison
}

// Page returns the form's page.
func (d Form) Page() Page { return Page{Serve: d.serve, Keep: d.keep, Changes: true} }

func (d Form) serve(v *Visit) error {
	f, err := d.read(v)
	if err != nil {
		return err
	}
	v.form = f
	seen := f.Seen
	f.checkFields()
	if err := d.Load(v, f); err != nil {
		return err
	}
	switch {
	case !f.Posted || f.Values.Get("do") == "preview":
		return v.OK("form", f.Title, f)
	case f.apply == nil:
		return ErrChanged
	case f.Seen != seen && !f.Forced():
		if f.Changing && f.Conflict != nil {
			return f.Conflict()
		}
		return ErrChanged
	case f.invalid != nil:
		return f.invalid
	case len(f.Warnings) > 0 && f.Get("warned") != f.Warned():
		v.Show(http.StatusUnprocessableEntity, "form", f.Title, f)
		return nil
	}
	note := f.Get(NoteField.Name)
	if err := api.CheckNote(note); err != nil {
		return f.FieldError(NoteField.Name, "%s", Cause(err))
	}
	v.Ctx = client.WithNote(v.Ctx, note)
	v.Acting()
	if err := f.apply(); err != nil {
		return err
	}
	if f.Done != "" {
		return v.OK("form", f.Title, f)
	}
	http.Redirect(v.W, v.R, f.Back, http.StatusSeeOther)
	return nil
}

func (d Form) read(v *Visit) (*FormView, error) {
	err := v.R.ParseForm()
	f := &FormView{Form: d, Subject: v.Query(d.About), Values: v.R.PostForm, Posted: v.R.Method == http.MethodPost}
	f.Action, f.Seen = v.Here(), f.Values.Get("seen")
	f.Fields, f.declared = slices.Clone(d.Fields), d.Fields
	if v.R.URL.Query().Has(d.About) {
		f.Omit(d.About)
		f.Values.Set(d.About, f.Subject)
	}
	return f, err
}

// keep shows a failed form again, with the visitor's input and an alert.
func (d Form) keep(v *Visit, t *Error) bool {
	f := v.form
	if v.R.Method != http.MethodPost && (!d.Previews || f == nil || f.Subject == "") {
		return false
	}
	if f == nil {
		var err error
		if f, err = d.read(v); err != nil || v.Site.ReadOnly {
			return false
		}
	}
	f.Alert, f.Link, f.Invalid = t.Sentence(), t.Link, t.Field
	v.Show(t.Status, "form", f.Title, f)
	return true
}

// Confirm offers an action. It is applied only if the given state has the same fingerprint as when the page was shown.
func (f *FormView) Confirm(apply func() error, state ...any) {
	f.apply, f.Seen = apply, fingerprint(state)
}

// Withdraw takes back the offered action and its preview, after a failure has made them untrue.
func (f *FormView) Withdraw() { f.apply, f.Keys, f.KeysCut, f.Notes = nil, nil, false, nil }

func fingerprint(state any) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%#v", state))
	return hex.EncodeToString(sum[:16])
}

// Ready reports whether the page has the button that applies the action.
func (f *FormView) Ready() bool { return f.apply != nil || !f.Previews }

// Choices returns the options of a field. It includes the selected ones, even if the options could not be loaded.
func (f *FormView) Choices(x Field) []string {
	options := slices.Clone(x.Options)
	for _, chosen := range f.Values[x.Name] {
		if !slices.Contains(options, chosen) {
			options = append(options, chosen)
		}
	}
	return options
}

// Chosen reports whether an option of a field is selected.
func (f *FormView) Chosen(name, option string) bool { return slices.Contains(f.Values[name], option) }

func (f *FormView) Fact(name string, lines ...string) {
	if len(lines) == 0 {
		lines = []string{none}
	}
	f.Facts = append(f.Facts, fact{Name: name, Lines: lines})
}

func (f *FormView) Figure(name, text string) {
	f.Facts = append(f.Facts, fact{Name: name, Figure: cmp.Or(text, none)})
}

// Initial gives a field its value when the form is opened.
func (f *FormView) Initial(name string, values ...string) {
	if !f.Posted {
		f.Values[name] = values
	}
}

func (f *FormView) Offer(name string, options []string) {
	for i := range f.Fields {
		if f.Fields[i].Name == name {
			f.Fields[i].Options = options
		}
	}
}

func (f *FormView) Omit(names ...string) {
	f.Fields = slices.DeleteFunc(f.Fields, func(x Field) bool { return slices.Contains(names, x.Name) })
}

// Shows reports whether the form has one of the named fields.
func (f *FormView) Shows(names ...string) bool {
	return slices.ContainsFunc(f.Fields, func(x Field) bool { return slices.Contains(names, x.Name) })
}

// Refuse keeps the action from being applied, because of the visitor's input. The first refusal is shown.
func (f *FormView) Refuse(err error) { f.invalid = cmp.Or(f.invalid, err) }

func (f *FormView) Has(name string) bool { return f.Values.Has(name) }

func (f *FormView) Get(name string) string { return f.Values.Get(name) }
