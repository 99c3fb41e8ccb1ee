package console

import (
	"context"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/libs/client"
)

// server handles the HTTP requests of browsers.
type server struct {
	cfg       Config
	visitors  *visitors
	templates *templates

	pageTimeout time.Duration // longer in tests
}

func newServer(cfg Config) (*server, error) {
	s := &server{cfg: cfg, pageTimeout: pageTimeout}
	s.visitors = &visitors{cfg: &s.cfg, sessions: &sessions[*visitor]{}}
	var err error
	if s.templates, err = newTemplates(cfg.ReadOnly); err != nil {
		return nil, err
	}
	return s, nil
}

// tabs and forms are the management pages.
var (
	tabs = []tab{
		{"Users", "/users", usersTable, nil},
		{"Roles", "/roles", rolesTable, nil},
		{"Buckets", "/buckets", bucketsTable, nil},
		{"Retention", "/retention", retentionTable, (*rights).readsAll},
		{"Quotas", "/quotas", quotasTable, nil},
		{"Usage", "/usage", usageTable, (*rights).isRoot},
		{"Clients", "/clients", clientsTable, (*rights).isRoot},
	}
	forms = map[string]form{
		"/undo": undoForm, "/release": releaseForm, "/revoke-lease": revokeLeaseForm,
		"/add-user": addUserForm, "/set-roles": setRolesForm, "/set-login": setLoginForm, "/delete-user": deleteUserForm,
		"/set-limits": setLimitsForm, "/close": closeForm,
		"/add-role": addRoleForm, "/grant": grantForm, "/revoke-access": revokeAccessForm, "/delete-role": deleteRoleForm,
		"/set-bucket": setBucketForm, "/delete-bucket": deleteBucketForm,
		"/set-rule": setRuleForm, "/remove-rule": removeRuleForm, "/purge": purgeForm,
		"/set-quota": setQuotaForm, "/remove-quota": removeQuotaForm,
	}
)

func (s *server) handler() http.Handler {
	mux := http.NewServeMux()
	for pattern, p := range map[string]page{
		"GET /{$}":     overviewPage,
		"GET /keys":    keysPage,
		"GET /key":     keyPage,
		"GET /value":   valueFile,
		"GET /history": historyPage,
		"GET /live":    livePage,
		"GET /locks":   locksPage,
	} {
		mux.Handle(pattern, s.page(p))
	}
	for _, t := range tabs {
		mux.Handle("GET "+t.Path, s.page(t.serve))
	}
	for path, f := range forms {
		mux.Handle("GET "+path, s.changing(f.serve))
		mux.Handle("POST "+path, s.changing(f.serve))
	}
	mux.Handle("GET /edit", s.changing(editPage))
	mux.Handle("POST /edit", s.changing(editPage))
	mux.Handle("GET /delete", s.changing(deletePage))
	mux.Handle("POST /delete", s.changing(deletePage))
	mux.Handle("POST /history", s.changing(historyPage))
	mux.HandleFunc("GET /login", s.loginForm)
	mux.HandleFunc("POST /login", s.login)
	mux.HandleFunc("POST /logout", s.logout)
	mux.Handle("GET /assets/", s.templates.files())
	mux.Handle("/", s.page(func(*visit) error { return errNoPage }))
	return guarded(&s.cfg, mux)
}

// page renders a page for a visitor. If it returns an error, the visitor gets an error page.
type page func(*visit) error

// visit is one request of a visitor.
type visit struct {
	*visitor
	s   *server
	w   http.ResponseWriter
	r   *http.Request
	ctx context.Context // ends with pageTimeout

	form *formView // once a form has read the request
}

// page authenticates a request, and renders a page within the timeout.
func (s *server) page(p page) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), s.pageTimeout)
		defer cancel()
		v := &visit{s: s, w: w, r: r, ctx: client.OneStore(ctx)}
		r.Body = http.MaxBytesReader(w, r.Body, formBytesMax)
		var err error
		if v.visitor, err = s.visitorOf(ctx, r); err == nil {
			err = p(v)
		}
		if err != nil {
			v.explain(err)
		}
	})
}

// changing is like page, for a page that changes something or leads to a change. A read-only console refuses it.
func (s *server) changing(p page) http.Handler {
	if s.cfg.ReadOnly {
		return s.page(func(*visit) error { return errReadOnly })
	}
	return s.page(p)
}

// headerRenews is set by the page's JavaScript when it refreshes a page automatically.
const headerRenews = "Console-Renews"

func (s *server) visitorOf(ctx context.Context, r *http.Request) (*visitor, error) {
	if cookie, err := r.Cookie(cookieName); err == nil {
		if v, ok := s.visitors.sessions.get(cookie.Value, r.Header.Get(headerRenews) == ""); ok {
			return v, nil
		}
	}
	return s.visitors.anyone(ctx)
}

// query returns a parameter of the URL's query. Unlike a form field, it can hold any bytes.
func (v *visit) query(name string) string { return v.r.URL.Query().Get(name) }
