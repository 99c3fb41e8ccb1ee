package console

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"regexp"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

func (s *server) loginForm(w http.ResponseWriter, r *http.Request) {
	s.showLogin(w, r, http.StatusOK, "")
}

func (s *server) showLogin(w http.ResponseWriter, r *http.Request, status int, trouble string) {
	v := &page.Visit{Site: s.site, W: w, R: r}
	v.Show(status, "login", "Log in", struct{ Next, User, Trouble string }{nextOf(r), r.PostFormValue("user"), trouble})
}

func (s *server) login(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), page.Timeout)
	defer cancel()
	r.Body = http.MaxBytesReader(w, r.Body, 64<<10)
	err := s.visitors.Login(ctx, w, r, r.PostFormValue("user"), r.PostFormValue("password"))
	switch {
	case errors.Is(err, client.ErrLoginFailed), errors.Is(err, client.ErrUnauthenticated):
		s.showLogin(w, r, http.StatusForbidden, "Invalid user name or password.")
	case errors.Is(err, client.ErrAuthNotEnabled) && s.visitors.AdmitsAnonymous(r):
		http.Redirect(w, r, nextOf(r), http.StatusSeeOther) // there is no need to log in
	case errors.Is(err, client.ErrAuthNotEnabled) && s.cfg.restricted():
		s.showLogin(w, r, http.StatusForbidden, "This console has no logins, so it refuses requests that a proxy has forwarded. Run kvorum auth enable. "+
			"If the proxy checks logins itself, make it remove the headers X-Forwarded-For and Forwarded.")
	case errors.Is(err, client.ErrAuthNotEnabled):
		s.showLogin(w, r, http.StatusForbidden, "Authentication is disabled. This console is reachable from other machines, so it requires authentication: run kvorum auth enable.")
	case err != nil:
		s.showLogin(w, r, http.StatusServiceUnavailable, "The login could not be verified: "+cmp.Or(page.Cause(err), "the cluster did not answer in time")+".")
	default:
		http.Redirect(w, r, nextOf(r), http.StatusSeeOther)
	}
}

func (s *server) logout(w http.ResponseWriter, r *http.Request) {
	s.visitors.Logout(w, r)
	http.Redirect(w, r, "/login", http.StatusSeeOther)
}

// ownPage matches the paths of the console's pages, with any query. It admits no other path, because http.Redirect and browsers
// normalise some paths, such as /./\host, into the address of another site.
var ownPage = regexp.MustCompile(`^/[a-z-]*(\?[^\x00-\x20\x7f]*)?$`)

// nextOf returns the page of this console to redirect to after the login.
func nextOf(r *http.Request) string {
	next := r.URL.Query().Get("next")
	if !ownPage.MatchString(next) {
		return "/"
	}
	return next
}
