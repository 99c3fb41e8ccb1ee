package console

import (
	"maps"
	"net/http"
	"slices"

	"github.com/kvorum/kvorum/services/console/internal/keys"
	"github.com/kvorum/kvorum/services/console/internal/manage"
	"github.com/kvorum/kvorum/services/console/internal/page"
	"github.com/kvorum/kvorum/services/console/internal/session"
)

// server handles the HTTP requests of browsers.
type server struct {
	cfg      Config
	visitors *session.Visitors
	site     *page.Site
}

func newServer(cfg Config) (*server, error) {
	s := &server{cfg: cfg, visitors: &session.Visitors{Connect: cfg.connect, Anonymous: cfg.restricted(), Hub: cfg.Hub}}
	s.site = &page.Site{Visitors: s.visitors, Logger: cfg.Logger, ReadOnly: cfg.ReadOnly, Timeout: page.Timeout, Tabs: tabs, Forms: forms}
	return s, s.site.Load()
}

// tabs and forms are the management pages.
var (
	tabs = []page.Tab{
		{Name: "Users", Path: "/users", Fill: manage.UsersTable},
		{Name: "Roles", Path: "/roles", Fill: manage.RolesTable},
		{Name: "Buckets", Path: "/buckets", Fill: manage.BucketsTable},
		{Name: "Retention", Path: "/retention", Fill: manage.RetentionTable, Permits: (*page.Rights).ReadsAll},
		{Name: "Quotas", Path: "/quotas", Fill: manage.QuotasTable},
		{Name: "Usage", Path: "/usage", Fill: manage.UsageTable, Permits: (*page.Rights).IsRoot},
		{Name: "Clients", Path: "/clients", Fill: manage.ClientsTable, Permits: (*page.Rights).IsRoot},
	}
	forms = map[string]page.Form{
		"/undo": keys.UndoForm, "/release": manage.ReleaseForm, "/revoke-lease": manage.RevokeLeaseForm,
		"/add-user": manage.AddUserForm, "/set-roles": manage.SetRolesForm, "/set-login": manage.SetLoginForm, "/delete-user": manage.DeleteUserForm,
		"/set-limits": manage.SetLimitsForm, "/close": manage.CloseForm,
		"/add-role": manage.AddRoleForm, "/grant": manage.GrantForm, "/revoke-access": manage.RevokeAccessForm, "/delete-role": manage.DeleteRoleForm,
		"/set-bucket": manage.SetBucketForm, "/delete-bucket": manage.DeleteBucketForm,
		"/set-rule": manage.SetRuleForm, "/remove-rule": manage.RemoveRuleForm, "/purge": manage.PurgeForm,
		"/set-quota": manage.SetQuotaForm, "/remove-quota": manage.RemoveQuotaForm,
	}
)

// pages returns all pages, by path.
func (s *server) pages() map[string]page.Page {
	pages := map[string]page.Page{
		"/":        {Serve: s.overviewPage, Live: true},
		"/keys":    {Serve: keys.ListPage},
		"/key":     {Serve: keys.KeyPage, Live: true},
		"/history": {Serve: keys.HistoryPage},
		"/live":    {Serve: keys.LivePage, Live: true},
		"/locks":   {Serve: manage.LocksPage, Live: true},
		"/edit":    {Serve: keys.EditPage, Keep: keys.KeepEdit, Changes: true},
		"/delete":  {Serve: keys.DeletePage, Changes: true},
	}
	for _, t := range tabs {
		pages[t.Path] = page.Page{Serve: t.Serve}
	}
	for path, f := range forms {
		pages[path] = f.Page()
	}
	return pages
}

// actions returns what accepts a submitted form, by path.
func (s *server) actions() map[string]page.Page {
	actions := s.pages()
	maps.DeleteFunc(actions, func(_ string, p page.Page) bool { return !p.Changes })
	actions["/history"] = page.Page{Serve: keys.HistoryPage, Changes: true}
	return actions
}

// Paths returns the paths of all pages, and of all forms that change something. The browser tests cover each of them.
func Paths() (pages, actions []string) {
	var s server
	return slices.Sorted(maps.Keys(s.pages())), slices.Sorted(maps.Keys(s.actions()))
}

func (s *server) handler() http.Handler {
	mux := http.NewServeMux()
	for path, p := range s.pages() {
		if path == "/" {
			path = "/{$}"
		}
		mux.Handle("GET "+path, s.site.Handler(p))
	}
	for path, p := range s.actions() {
		mux.Handle("POST "+path, s.site.Handler(p))
	}
	mux.Handle("GET /value", s.site.Handler(page.Page{Serve: keys.ValueFile}))
	mux.Handle("GET /status", s.site.Handler(page.Page{Serve: page.Status}))
	mux.Handle("/", s.site.Handler(page.Page{Serve: func(*page.Visit) error { return page.ErrNoPage }}))
	mux.HandleFunc("GET /login", s.loginForm)
	mux.HandleFunc("POST /login", s.login)
	mux.HandleFunc("POST /logout", s.logout)
	mux.Handle("GET /assets/", s.site.Assets())
	return guarded(&s.cfg, mux)
}
