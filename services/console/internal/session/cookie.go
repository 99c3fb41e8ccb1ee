package session

import (
	"context"
	"net/http"
)

// HeaderRenews is set by the page's JavaScript when it refreshes a page automatically.
const HeaderRenews = "Console-Renews"

const cookieName = "kvorum-console"

// Of returns the visitor who has sent a request.
func (vs *Visitors) Of(ctx context.Context, r *http.Request) (*Visitor, error) {
	if cookie, err := r.Cookie(cookieName); err == nil {
		if v, ok := vs.sessions.get(cookie.Value, r.Header.Get(HeaderRenews) == ""); ok {
			return v, nil
		}
	}
	return vs.Anyone(ctx)
}

// Login begins a session of a user, and gives the browser its cookie.
func (vs *Visitors) Login(ctx context.Context, w http.ResponseWriter, r *http.Request, user, password string) error {
	key, err := vs.begin(ctx, user, password)
	if err == nil {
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
func (vs *Visitors) End(r *http.Request) {
	if cookie, err := r.Cookie(cookieName); err == nil {
		vs.sessions.end(cookie.Value)
	}
}

func newCookie(r *http.Request, value string, maxAge int) *http.Cookie {
	return &http.Cookie{
		Name: cookieName, Value: value, Path: "/", MaxAge: maxAge,
		HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: r.TLS != nil,
	}
}
