package session

import (
	"context"
	"net"
	"net/http"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/libs/client"
)

// HeaderRenews is set by the page's JavaScript when it refreshes a page automatically.
const HeaderRenews = "Console-Renews"

// cookieName has the port in it, because a browser keeps one set of cookies for all ports of a host.
func cookieName(r *http.Request) string {
	if _, port, err := net.SplitHostPort(r.Host); err == nil {
		return "kvorum-console-" + port
	}
	return "kvorum-console"
}

// KeyOf returns the key of the session that the request's cookie names, or "".
func KeyOf(r *http.Request) string {
	if cookie, err := r.Cookie(cookieName(r)); err == nil {
		return cookie.Value
	}
	return ""
}

// AdmitsAnonymous reports whether a request needs no login while the cluster has no authentication. A request that a proxy has
// forwarded counts as one from another machine, so it needs a client certificate for that.
func (vs *Visitors) AdmitsAnonymous(r *http.Request) bool {
	return vs.Anonymous && (!svc.IsForwarded(r.Header.Values) || r.TLS != nil && len(r.TLS.VerifiedChains) > 0)
}

// Of returns the visitor who has sent a request.
func (vs *Visitors) Of(ctx context.Context, r *http.Request) (*Visitor, error) {
	v, ok := vs.sessions.get(KeyOf(r), r.Header.Get(HeaderRenews) == "")
	switch anonymous := vs.AdmitsAnonymous(r); {
	case !ok && anonymous:
		return vs.Anyone(ctx)
	case !ok:
		return nil, client.ErrUnauthenticated
	case !anonymous && !vs.Hub.OnHub():
		if err := v.checkLogin(ctx); err != nil {
			return nil, err
		}
	}
	return v, nil
}

// Login begins a session of a user, and gives the browser its cookie. It ends the session of the cookie that this replaces,
// because no logout could reach that session any more.
func (vs *Visitors) Login(ctx context.Context, w http.ResponseWriter, r *http.Request, user, password string) error {
	key, err := vs.begin(ctx, user, password)
	if err == nil {
		vs.End(r)
		http.SetCookie(w, newCookie(r, key, 0))
	}
	return err
}

// Logout ends the browser's session, and removes its cookie.
func (vs *Visitors) Logout(w http.ResponseWriter, r *http.Request) {
	vs.End(r)
	http.SetCookie(w, newCookie(r, "", -1))
}

// End ends the session that the request's cookie names, if there is one.
func (vs *Visitors) End(r *http.Request) { vs.sessions.end(KeyOf(r)) }

func newCookie(r *http.Request, value string, maxAge int) *http.Cookie {
	return &http.Cookie{
		Name: cookieName(r), Value: value, Path: "/", MaxAge: maxAge,
		HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: r.TLS != nil,
	}
}
