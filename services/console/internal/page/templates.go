package page

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"html/template"
	"io/fs"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/services/console/internal/display"
	"github.com/kvorum/kvorum/services/console/internal/health"
)

// functions are the functions that the templates can call.
var functions = template.FuncMap{
	"href":   Href,
	"parts":  display.Parts,
	"spaced": display.Spaced,
	"base64": func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) },
	"size":   display.Size[int],
	"bytes":  display.Size[uint64],
	"count":  display.Count,
	"lease":  display.LeaseName,
	"wide":   func(n int) int64 { return int64(n) },
	"span":   display.Span,
	"ms":     time.Duration.Milliseconds,
	"many":   display.Many,
	"crumbs": Crumbs,
	"time":   func(t time.Time) string { return display.Time(t.UTC()) },
	"random": rand.Text,
	"scanLimits": func() string {
		return fmt.Sprintf("It stops after %d matches, %s keys or %s.", EntriesMax, display.Count(scanKeysMax), display.Size(scanBytesMax))
	},
	"serving": health.Serving,
	// codeParts splits a text at its backticks, so the parts with an odd index are code.
	"codeParts": func(text string) []string { return strings.Split(text, "`") },
	"odd":       func(i int) bool { return i%2 == 1 },
}

// none is shown for a setting that is not set.
const none = "none"

//go:embed assets
var assets embed.FS

// templates holds the pages, and the files that they load.
type templates struct {
	pages map[string]*template.Template
	stamp string // a hash of the assets; browsers cache them until it changes
}

func newTemplates(readOnly bool) (*templates, error) {
	l := &templates{pages: map[string]*template.Template{}}
	sum := sha256.New()
	err := fs.WalkDir(assets, "assets", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := assets.ReadFile(name)
		sum.Write(content)
		return err
	})
	if err != nil {
		return nil, err
	}
	l.stamp = hex.EncodeToString(sum.Sum(nil)[:8])
	common, err := template.New("").Funcs(functions).
		Funcs(template.FuncMap{"readOnly": func() bool { return readOnly }, "formBytesMax": func() int { return formBytesMax }, "ago": display.Ago, "since": display.Since}).ParseFS(assets, "assets/layout.html", "assets/parts.html")
	if err != nil {
		return nil, err
	}
	files, err := fs.Glob(assets, "assets/page-*.html")
	for _, file := range files {
		var t *template.Template
		if t, err = common.Clone(); err == nil {
			t, err = t.ParseFS(assets, file)
		}
		if err != nil {
			return nil, err
		}
		name := strings.TrimSuffix(strings.TrimPrefix(path.Base(file), "page-"), ".html")
		l.pages[name] = t
	}
	return l, err
}

// files serves the static assets. An asset whose URL has the current hash of all assets (l.stamp) may be cached forever.
func (l *templates) files() http.Handler {
	server := http.FileServerFS(assets)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/") || strings.HasSuffix(r.URL.Path, ".html") {
			http.NotFound(w, r)
			return
		}
		if r.URL.Query().Get("v") == l.stamp {
			w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
		}
		server.ServeHTTP(w, r)
	})
}

// frame is what every page shows around its content.
type frame struct {
	Title, Page string
	Section     string // the menu entry that it belongs to
	Stamp       string
	User        string
	Members     []health.Member
	HidesValues bool // lists hide the values of keys
	Live        bool
	At          time.Time // when the content was read
	Main        any
}

func (s *Site) sectionOf(path string) string {
	switch path {
	case "/key", "/edit", "/delete", "/history":
		return "/keys"
	}
	if f, ok := s.Forms[path]; ok {
		path = f.Back
	}
	if slices.ContainsFunc(s.Tabs, func(t Tab) bool { return t.Path == path }) {
		return s.Tabs[0].Path
	}
	return path
}

// cookieHidesValues is set by the page's JavaScript. The server reads the cookie, so that values are already hidden before the
// JavaScript runs.
const cookieHidesValues = "kvorum-hides-values"

// Show answers with a page.
func (v *Visit) Show(status int, page, title string, content any) {
	f := frame{Title: title, Page: page, Section: v.Site.sectionOf(v.R.URL.Path), Stamp: v.Site.templates.stamp, Live: v.live, At: time.Now(), Main: content}
	f.HidesValues = len(v.R.CookiesNamed(cookieHidesValues)) > 0
	if v.Visitor != nil {
		f.User, f.Members = v.UserName, v.Members
		if f.Members == nil {
			f.Members = v.Sampler.Last().Members
		}
	}
	var b bytes.Buffer
	if err := v.Site.templates.pages[page].ExecuteTemplate(&b, "layout", f); err != nil {
		v.Site.Logger.Error("cannot render a page", "page", page, "error", err)
		http.Error(v.W, "This page could not be rendered. See the console's log for the cause.", http.StatusInternalServerError)
		return
	}
	v.W.Header().Set("Content-Type", "text/html; charset=utf-8")
	v.W.WriteHeader(status)
	_, _ = b.WriteTo(v.W) // fails only if the client has disconnected
}

// OK shows a page with the status 200.
func (v *Visit) OK(page, title string, content any) error {
	v.Show(http.StatusOK, page, title, content)
	return nil
}
