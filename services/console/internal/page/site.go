package page

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/session"
)

// Site is what all pages of a console share.
type Site struct {
	Visitors *session.Visitors
	Logger   *slog.Logger
	ReadOnly bool
	Timeout  time.Duration // bounds the time to produce a page
	Tabs     []Tab
	Forms    map[string]Form // by path

	templates   *templates
	submissions submissions
}

// Page is what the console does for one URL path.
type Page struct {
	// Serve answers a request. If it returns an error, the visitor gets an error page.
	Serve func(*Visit) error
	// Keep, if set, may answer a failed request instead of the error page, so that the visitor's input is not lost. It reports
	// whether it has answered. It is also called for a visitor who is logged out.
	Keep func(*Visit, *Error) bool
	// Changes says that the page changes something or leads to a change. A read-only console refuses it.
	Changes bool
	// Live says that the browser keeps the page current. Any other page says when it was read.
	Live bool
}

// Load parses the templates. It must be called before the site serves.
func (s *Site) Load() (err error) {
	s.templates, err = newTemplates(s.ReadOnly)
	return err
}

// Assets serves the files that pages load.
func (s *Site) Assets() http.Handler { return s.templates.files() }

// Handler authenticates a request, and renders a page within the timeout.
func (s *Site) Handler(p Page) http.Handler {
	if p.Changes && s.ReadOnly {
		p.Serve = func(*Visit) error { return errReadOnly }
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Body = http.MaxBytesReader(w, r.Body, formBytesMax)
		if r.Method != http.MethodPost || !p.Changes {
			s.serve(w, r, p)
			return
		}
		p := p
		if err := r.ParseForm(); err != nil {
			p.Serve, p.Keep = func(*Visit) error { return err }, nil
		}
		if r.PostForm.Get("do") == "preview" { // it changes nothing, so it ends when the browser disconnects
			s.serve(w, r, p)
			return
		}
		prolong(w)
		s.submissions.serve(w, r, func(w http.ResponseWriter, r *http.Request) bool { return s.serve(w, r, p) })
	})
}

// serve answers a request, and reports whether it may have changed something.
func (s *Site) serve(w http.ResponseWriter, r *http.Request, p Page) (acted bool) {
	ctx, cancel := context.WithTimeout(r.Context(), s.Timeout)
	defer cancel()
	v := &Visit{Site: s, W: w, R: r, Ctx: client.OneStore(ctx), keep: p.Keep, live: p.Live}
	var err error
	if v.Visitor, err = s.Visitors.Of(ctx, r); err == nil {
		defer v.Hold()()
		err = p.Serve(v)
	}
	if err != nil {
		v.explain(err)
	}
	return v.acted
}
