package console

import (
	"net/http"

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

func (s *server) handler() http.Handler {
	editor, deletion := page.Page{Serve: keys.EditPage, Keep: keys.KeepEdit, Changes: true}, page.Page{Serve: keys.DeletePage, Changes: true}
	pages := map[string]page.Page{
		"GET /{$}":      {Serve: s.overviewPage},
		"GET /keys":     {Serve: keys.ListPage},
		"GET /key":      {Serve: keys.KeyPage},
		"GET /value":    {Serve: keys.ValueFile},
		"GET /history":  {Serve: keys.HistoryPage},
		"POST /history": {Serve: keys.HistoryPage, Changes: true},
		"GET /live":     {Serve: keys.LivePage},
		"GET /locks":    {Serve: manage.LocksPage},
		"GET /edit":     editor,
		"POST /edit":    editor,
		"GET /delete":   deletion,
		"POST /delete":  deletion,
		"/":             {Serve: func(*page.Visit) error { return page.ErrNoPage }},
	}
	for _, t := range tabs {
		pages["GET "+t.Path] = page.Page{Serve: t.Serve}
	}
	for path, f := range forms {
		pages["GET "+path], pages["POST "+path] = f.Page(), f.Page()
	}
	mux := http.NewServeMux()
	for pattern, p := range pages {
		mux.Handle(pattern, s.site.Handler(p))
	}
	mux.HandleFunc("GET /login", s.loginForm)
	mux.HandleFunc("POST /login", s.login)
	mux.HandleFunc("POST /logout", s.logout)
	mux.Handle("GET /assets/", s.site.Assets())
	return guarded(&s.cfg, mux)
}
