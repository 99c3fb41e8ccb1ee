package console

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// pageError is an error with the content of its error page.
type pageError struct {
	status      int
	Title, Text string
	// Cause is the cluster's error message.
	Cause string
	// Lasts says that the error is not temporary, so repeating the same request would not help.
	Lasts bool
}

func (t *pageError) Error() string { return t.Text }

// sentence formats the error as an alert above a form.
func (t *pageError) sentence() string {
	if t.Cause != "" {
		return t.Title + ". " + t.Text + " (" + t.Cause + ")"
	}
	return t.Title + ". " + t.Text
}

var (
	errChanged      = &pageError{status: http.StatusConflict, Title: "Nothing was changed", Text: "The current state differs from what the page showed. Review it before you continue.", Lasts: true}
	errNoPage       = &pageError{status: http.StatusNotFound, Title: "Page not found", Text: "Check the URL.", Lasts: true}
	errEphemeral    = &pageError{status: http.StatusConflict, Title: "Nothing was restored", Text: "The key or this version has a lease or TTL. Go back and select \"Include ephemeral key\" to restore it.", Lasts: true}
	errLeaseEnded   = &pageError{status: http.StatusConflict, Title: "Nothing was restored", Text: "The lease of this version has ended.", Lasts: true}
	errMayNotChange = &pageError{status: http.StatusForbidden, Title: "Permission denied", Text: "Your user may read this key, but not change it.", Lasts: true}
	errReadOnly     = &pageError{status: http.StatusForbidden, Title: "This console is read-only", Text: "It was started with --read-only.", Lasts: true}
)

func badRequest(text string) error {
	return &pageError{status: http.StatusBadRequest, Title: "Invalid request", Text: text, Lasts: true}
}

func notFound(text string) error {
	return &pageError{status: http.StatusNotFound, Title: "Not found", Text: text, Lasts: true}
}

// noQuorum is the message for a cluster without a quorum.
var noQuorum = pageError{Title: "The cluster has no quorum",
	Text: "Too few members can reach each other, so reads and writes fail. No data is lost: the cluster resumes as soon as a majority is available."}

// gone reports whether an error means that the visitor has to log in.
func gone(err error) bool { return errors.Is(err, client.ErrUnauthenticated) }

// explain responds to a failed request with the login page, the submitted form with an alert, or an error page.
func (v *visit) explain(err error) {
	posted := v.r.Method == http.MethodPost
	editing := posted && v.r.URL.Path == "/edit"
	f, isForm := forms[v.r.URL.Path]
	if gone(err) && !editing && (!posted || !isForm) {
		v.sendToLogin()
		return
	}
	t := *troubleOf(err)
	if !t.Lasts && v.visitor != nil {
		if last := v.sampler.last(); len(last.Members) > 0 && !last.quorate() {
			t.status, t.Title, t.Text = http.StatusServiceUnavailable, noQuorum.Title, noQuorum.Text
		}
	}
	if editing && keepEdit(v, &t) {
		return
	}
	var known *api.Error
	if posted && v.r.PostForm.Get("do") != "preview" && errors.As(err, &known) && known.Kind.Unknown() {
		t.Text += " Your change may have taken effect: check before you retry."
	}
	if isForm && (posted || (f.Previews && v.form != nil && v.form.Subject != "")) && keepForm(v, f, &t) {
		return
	}
	v.show(t.status, "trouble", t.Title, t)
}

func (v *visit) sendToLogin() {
	if v.visitor != nil && v.user == "" {
		v.s.visitors.refused(v.visitor)
	}
	v.s.endSession(v.r)
	if v.r.Header.Get(headerRenews) != "" {
		v.w.WriteHeader(http.StatusUnauthorized) // the page's JavaScript then reloads the whole page
		return
	}
	target := "/login"
	if v.r.Method == http.MethodGet && v.r.URL.RequestURI() != "/" {
		target += "?next=" + url.QueryEscape(v.r.URL.RequestURI())
	}
	http.Redirect(v.w, v.r, target, http.StatusSeeOther)
}

func troubleOf(err error) *pageError {
	if known, ok := errors.AsType[*pageError](err); ok {
		return known
	}
	if _, tooLong := errors.AsType[*http.MaxBytesError](err); tooLong {
		return &pageError{status: http.StatusRequestEntityTooLarge, Title: "Request too large", Text: "The value exceeds the size limit.", Lasts: true}
	}
	t := &pageError{status: http.StatusBadGateway, Title: "The cluster rejected the request", Text: "Nothing was changed.", Cause: err.Error(), Lasts: true}
	switch kind := api.KindOf(err); kind {
	case api.KindNoLeader:
		t.status, t.Title, t.Text, t.Lasts = http.StatusServiceUnavailable, noQuorum.Title, noQuorum.Text, false
	case api.KindUnavailable, api.KindOverloaded:
		t.status, t.Title, t.Lasts = http.StatusServiceUnavailable, "The cluster is unavailable", false
	case api.KindTimeout:
		t.status, t.Title, t.Lasts = http.StatusGatewayTimeout, "The request timed out", false
		t.Text = "The cluster may be busy, or its leader has just changed."
	case api.KindUnauthenticated:
		t.status, t.Title, t.Text = http.StatusUnauthorized, "You are logged out", "Log in again in another tab, then continue here."
	case api.KindPermissionDenied:
		t.status, t.Title, t.Text = http.StatusForbidden, "Permission denied", "Your user does not have the required permission."
	case api.KindNotFound:
		t.status, t.Title, t.Text = http.StatusNotFound, "Key not found", "It was deleted, has expired, or never existed."
	case api.KindUserNotFound, api.KindRoleNotFound:
		t.status, t.Title, t.Text = http.StatusNotFound, "Not found", "It was deleted, or never existed."
	case api.KindUserExists, api.KindRoleExists, api.KindBucketExists:
		t.status, t.Title = http.StatusConflict, "This name is in use"
	case api.KindBadRequest, api.KindBadKey, api.KindFutureRevision, api.KindRootIsNeeded:
		t.status, t.Title = http.StatusBadRequest, "Invalid request"
	case api.KindCompareFailed:
		t.status, t.Title = http.StatusConflict, "Conflict with a later write"
	case api.KindQuotaExceeded:
		t.status, t.Title = http.StatusInsufficientStorage, "Quota exceeded"
	case api.KindCompacted:
		t.status, t.Title, t.Text = http.StatusGone, "Revision compacted", "This revision is no longer stored."
	case api.KindInternal, "":
		if errors.Is(err, context.DeadlineExceeded) {
			t.status, t.Title, t.Lasts = http.StatusGatewayTimeout, "The request timed out", false
		}
	}
	return t
}
