package console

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

// form is an action that asks for confirmation. A GET shows the state that the action affects. A POST reads that state again, and
// applies the action only if the state is unchanged. After any failure, the form is shown again with the visitor's input. That
// must work without the cluster, so the list of fields must not depend on a request to the cluster.
type form struct {
	Title, Text string
	Button      string
	Danger      bool
	Previews    bool   // the fields select the affected state, so the form has a preview button
	Back        string // the page to return to
	// About names the query parameter that holds formView.Subject, the key, prefix or name that the form is about. That parameter
	// replaces the form's field of the same name. No other field is read from the URL, so that a link cannot supply a value that
	// the page does not show.
	About  string
	Fields []field
	// load reads the state, and calls formView.confirm if there is something to apply.
	load func(*visit, *formView) error
}

// The types of a field, besides text.
const (
	fieldPassword = "password" // never sent back to the browser; the page's JavaScript keeps it there
	fieldCheckbox = "checkbox"
	fieldOneOf    = "radio"
	fieldAnyOf    = "list"
	fieldHidden   = "hidden"
)

// field is an input.
type field struct {
	Name, Label, Hint string
	Type              string
	Options           []string
	Zoned             bool // the field takes a time, so its hint names the time zone
	// warning returns why an input is valid but probably a mistake, or "". After a warning, the action needs a second click.
	warning func(string) string
}

var noteField = field{Name: "note", Label: "Note", Hint: "Optional. Stored with the change."}

// formView is a form during one request.
type formView struct {
	form
	Action   string
	Subject  string // the key, prefix or name that it is about
	Facts    []fact
	Notes    []string
	Keys     []keyChange
	Seen     string // a hash of the state that the page shows
	Alert    string
	Warnings []string // about the visitor's input
	Done     string   // set by apply to report something instead of returning to Back

	Values  url.Values
	posted  bool
	apply   func() error
	invalid error // the first field that could not be parsed
}

type fact struct {
	Name   string
	Lines  []string // user-supplied text; a fact has either Lines or Figure
	Figure string
}

// keyChange is a key that an action affects.
type keyChange struct {
	Key, What string
	Diff      *display.Comparison
}

// serve is the form's page.
func (d form) serve(v *visit) error {
	f, err := d.read(v)
	if err != nil {
		return err
	}
	v.form = f
	seen := f.Seen
	f.checkFields()
	if err := d.load(v, f); err != nil {
		return err
	}
	switch {
	case !f.posted || f.Values.Get("do") == "preview":
		return v.ok("form", f.Title, f)
	case f.apply == nil || f.Seen != seen:
		return errChanged
	case f.invalid != nil:
		return f.invalid
	case len(f.Warnings) > 0 && f.get("warned") != f.Warned():
		v.show(http.StatusUnprocessableEntity, "form", f.Title, f)
		return nil
	}
	note := f.get(noteField.Name)
	if err := api.CheckNote(note); err != nil {
		return badRequest(err.Error())
	}
	v.ctx = client.WithNote(v.ctx, note)
	if err := f.apply(); err != nil {
		return err
	}
	if f.Done != "" {
		return v.ok("form", f.Title, f)
	}
	http.Redirect(v.w, v.r, f.Back, http.StatusSeeOther)
	return nil
}

func (d form) read(v *visit) (*formView, error) {
	err := v.r.ParseForm()
	f := &formView{form: d, Subject: v.query(d.About), Values: v.r.PostForm, posted: v.r.Method == http.MethodPost}
	f.Action, f.Seen = v.r.URL.Path+"?"+v.r.URL.Query().Encode(), f.Values.Get("seen")
	f.Fields = slices.Clone(d.Fields)
	if f.Subject != "" {
		f.omit(d.About)
		f.Values.Set(d.About, f.Subject)
	}
	return f, err
}

// keepForm shows a failed form again, with the visitor's input and an alert.
func keepForm(v *visit, d form, t *pageError) bool {
	f := v.form
	if f == nil {
		var err error
		if f, err = d.read(v); err != nil || v.s.cfg.ReadOnly {
			return false
		}
	}
	f.Alert = t.sentence()
	v.show(t.status, "form", f.Title, f)
	return true
}

// confirm offers an action. It is applied only if the given state has the same fingerprint as when the page was shown.
func (f *formView) confirm(apply func() error, state ...any) {
	f.apply, f.Seen = apply, fingerprint(state)
}

func fingerprint(state any) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%#v", state))
	return hex.EncodeToString(sum[:16])
}

// Ready reports whether the page has the button that applies the action.
func (f *formView) Ready() bool { return f.apply != nil || !f.Previews }

// Choices returns the options of a field. It includes the selected ones, even if the options could not be loaded.
func (f *formView) Choices(x field) []string {
	options := slices.Clone(x.Options)
	for _, chosen := range f.Values[x.Name] {
		if !slices.Contains(options, chosen) {
			options = append(options, chosen)
		}
	}
	return options
}

// Chosen reports whether an option of a field is selected.
func (f *formView) Chosen(name, option string) bool { return slices.Contains(f.Values[name], option) }

func (f *formView) fact(name string, lines ...string) {
	if len(lines) == 0 {
		lines = []string{none}
	}
	f.Facts = append(f.Facts, fact{Name: name, Lines: lines})
}

func (f *formView) figure(name, text string) {
	f.Facts = append(f.Facts, fact{Name: name, Figure: cmp.Or(text, none)})
}

// initial gives a field its value when the form is opened.
func (f *formView) initial(name string, values ...string) {
	if !f.posted {
		f.Values[name] = values
	}
}

func (f *formView) offer(name string, options []string) {
	for i := range f.Fields {
		if f.Fields[i].Name == name {
			f.Fields[i].Options = options
		}
	}
}

func (f *formView) omit(names ...string) {
	f.Fields = slices.DeleteFunc(f.Fields, func(x field) bool { return slices.Contains(names, x.Name) })
}

func (f *formView) has(name string) bool { return f.Values.Has(name) }

func (f *formView) get(name string) string { return f.Values.Get(name) }
