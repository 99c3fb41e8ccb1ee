package page

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// Error is an error with the content of its error page.
type Error struct {
	Status      int
	Title, Text string
	// Cause is the cluster's error message.
	Cause string
	// Lasts says that the error is not temporary, so repeating the same request would not help.
	Lasts bool
	// Uncertain says that the change may have been applied despite the error.
	Uncertain bool
	// Link, if set, leads to the way out. Only forms show it.
	Link *Action
	// Field is the name of the form's field that has to be corrected, if there is one.
	Field string
}

func (t *Error) Error() string { return t.Text }

// Explanation returns the text below the title.
func (t *Error) Explanation() string {
	if t.Uncertain {
		return strings.TrimSpace(strings.TrimPrefix(t.Text, unchanged) + " Your change may have taken effect: check before you retry.")
	}
	return t.Text
}

// Sentence formats the error as an alert above a form.
func (t *Error) Sentence() string {
	if t.Cause != "" {
		return t.Title + ". " + t.Explanation() + " (" + t.Cause + ")"
	}
	return t.Title + ". " + t.Explanation()
}

var (
	ErrChanged  = &Error{Status: http.StatusConflict, Title: "Nothing was changed", Text: "The current state differs from what the page showed. Review it before you continue.", Lasts: true}
	ErrNoPage   = &Error{Status: http.StatusNotFound, Title: "Page not found", Text: "Check the URL.", Lasts: true}
	errReadOnly = &Error{Status: http.StatusForbidden, Title: "This console is read-only", Text: "It was started with --read-only.", Lasts: true}
)

func BadRequest(text string) error {
	return &Error{Status: http.StatusBadRequest, Title: "Invalid request", Text: text, Lasts: true}
}

func NotFound(text string) error {
	return &Error{Status: http.StatusNotFound, Title: "Not found", Text: text, Lasts: true}
}

const unchanged = "Nothing was changed."

var (
	errUnreachable = &Error{Status: http.StatusServiceUnavailable, Title: "No member is reachable", Text: "The console has no connection to the cluster."}
	errNoQuorum    = &Error{
		Status: http.StatusServiceUnavailable, Title: "The cluster has no quorum",
		Text: "Too few members can reach each other, so reads and writes fail. No data is lost: the cluster resumes as soon as a majority is available.",
	}
)

// NeedsLogin reports whether an error means that the visitor has to log in.
func NeedsLogin(err error) bool { return errors.Is(err, client.ErrUnauthenticated) }

// explain responds to a failed request with the login page, the submitted form with an alert, or an error page.
func (v *Visit) explain(err error) {
	posted := v.R.Method == http.MethodPost
	if NeedsLogin(err) && (!posted || v.keep == nil) {
		v.sendToLogin()
		return
	}
	t := *ErrorOf(err)
	if !t.Lasts && v.Visitor != nil {
		if last := v.Sampler.Last(); len(last.Members) > 0 && !last.Quorate() {
			t.Status, t.Title, t.Text = http.StatusServiceUnavailable, errNoQuorum.Title, errNoQuorum.Text
		}
	}
	known, typed := errors.AsType[*api.Error](err)
	t.Uncertain = v.acted && (typed && known.Kind.Unknown() || errors.Is(err, context.DeadlineExceeded))
	if v.keep != nil && v.keep(v, &t) {
		return
	}
	v.live = !posted && (v.live || !t.Lasts) // the answer to a form must stay until the visitor has read it
	v.Show(t.Status, "trouble", t.Title, &t)
}

func (v *Visit) sendToLogin() {
	if v.Visitor != nil && v.UserName == "" {
		v.Site.Visitors.Refused(v.Visitor)
	}
	v.Site.Visitors.End(v.R)
	if v.Refreshing() {
		v.W.WriteHeader(http.StatusUnauthorized) // the page's JavaScript then reloads the whole page
		return
	}
	next := ""
	if v.R.Method == http.MethodGet && v.R.URL.RequestURI() != "/" {
		next = v.R.URL.RequestURI()
	}
	http.Redirect(v.W, v.R, Href("/login", "next", next), http.StatusSeeOther)
}

// Cause returns an error's message without the parts that are meant for programs: its kind, and the error of a context. It is
// empty for a timeout, whose message only names an internal request.
func Cause(err error) string {
	known, typed := errors.AsType[*api.Error](err)
	switch {
	case typed && known.Kind == api.KindTimeout, !typed && errors.Is(err, context.DeadlineExceeded):
		return ""
	case !typed:
		return err.Error()
	}
	return strings.NewReplacer(known.Error(), known.Message, " ("+context.DeadlineExceeded.Error()+")", "", " ("+context.Canceled.Error()+")", "").Replace(err.Error())
}

// ErrorOf explains an error to the visitor.
func ErrorOf(err error) *Error {
	if known, ok := errors.AsType[*Error](err); ok {
		return known
	}
	if _, tooLong := errors.AsType[*http.MaxBytesError](err); tooLong {
		return &Error{Status: http.StatusRequestEntityTooLarge, Title: "Request too large", Text: "The value exceeds the size limit.", Lasts: true}
	}
	t := &Error{Status: http.StatusBadGateway, Title: "The cluster rejected the request", Text: unchanged, Cause: Cause(err), Lasts: true}
	switch kind := api.KindOf(err); kind {
	case api.KindNoLeader:
		t.Status, t.Title, t.Text, t.Lasts = http.StatusServiceUnavailable, errNoQuorum.Title, errNoQuorum.Text, false
	case api.KindUnavailable, api.KindOverloaded:
		t.Status, t.Title, t.Lasts = http.StatusServiceUnavailable, "The cluster is unavailable", false
	case api.KindTimeout:
		t.Status, t.Title, t.Lasts = http.StatusGatewayTimeout, "The request timed out", false
		t.Text = "The cluster may be busy, or its leader has just changed."
	case api.KindUnauthenticated:
		t.Status, t.Title, t.Text = http.StatusUnauthorized, "You are logged out", "Log in again in another tab, then continue here."
	case api.KindPermissionDenied:
		t.Status, t.Title, t.Text = http.StatusForbidden, "Permission denied", "Your user does not have the required permission."
	case api.KindNotFound:
		t.Status, t.Title, t.Text = http.StatusNotFound, "Key not found", "It was deleted, has expired, or never existed."
	case api.KindUserNotFound, api.KindRoleNotFound:
		t.Status, t.Title, t.Text = http.StatusNotFound, "Not found", "It was deleted, or never existed."
	case api.KindUserExists, api.KindRoleExists, api.KindBucketExists:
		t.Status, t.Title = http.StatusConflict, "This name is in use"
	case api.KindBadRequest, api.KindBadKey, api.KindFutureRevision, api.KindRootIsNeeded:
		t.Status, t.Title = http.StatusBadRequest, "Invalid request"
	case api.KindCompareFailed:
		t.Status, t.Title = http.StatusConflict, "Conflict with a later write"
	case api.KindQuotaExceeded:
		t.Status, t.Title = http.StatusInsufficientStorage, "Quota exceeded"
	case api.KindCompacted:
		t.Status, t.Title, t.Text = http.StatusGone, "Revision compacted", "This revision is no longer stored."
	case api.KindInternal, "":
		if errors.Is(err, context.DeadlineExceeded) {
			t.Status, t.Title, t.Lasts = http.StatusGatewayTimeout, "The request timed out", false
		}
	}
	return t
}
