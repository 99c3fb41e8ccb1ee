package console

import (
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
)

const patience = 3 * time.Minute

// stack is a storage node in this process, with a console of it.
type stack struct {
	t        *testing.T
	cfg      Config
	client   *client.Client
	consoles []*server
}

// start starts one, beside those of other tests: most of the time they wait.
func start(t *testing.T) *stack {
	t.Helper()
	t.Parallel()
	c := kvorumtest.Start(t)
	return &stack{t: t, client: c.Connect(), cfg: Config{NATS: c.URL(), Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}}
}

func (s *stack) put(key, value string, opts ...client.WriteOption) int64 {
	s.t.Helper()
	r, err := s.client.Put(s.t.Context(), key, []byte(value), opts...)
	must.OK(s.t, err)
	return r.Revision
}

// value is that of a key, "gone" without one.
func (s *stack) value(key string) string {
	s.t.Helper()
	kv, err := s.client.Get(s.t.Context(), key)
	if err != nil {
		return "gone"
	}
	return string(kv.Value)
}

// browser is somebody who uses a console.
type browser struct {
	t       *testing.T
	handler http.Handler
	cookie  string
	header  http.Header // of all requests
}

func (s *stack) browser() *browser {
	s.t.Helper()
	web, err := newServer(s.cfg)
	must.OK(s.t, err)
	web.site.Timeout = patience // some pages handle megabytes, also on a slow machine
	s.consoles = append(s.consoles, web)
	s.t.Cleanup(web.visitors.Close)
	return &browser{t: s.t, handler: web.handler(), header: http.Header{"Sec-Fetch-Site": {"same-origin"}}}
}

func (b *browser) do(method, target string, form url.Values) *http.Response {
	b.t.Helper()
	r := httptest.NewRequest(method, "http://127.0.0.1:4280"+target, strings.NewReader(form.Encode()))
	r.Header = b.header.Clone()
	if form != nil {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if b.cookie != "" {
		r.Header.Set("Cookie", b.cookie)
	}
	if host := b.header.Get("Host"); host != "" {
		r.Host = host
	}
	w := httptest.NewRecorder()
	b.handler.ServeHTTP(w, r)
	return w.Result()
}

// open gets a page, which must have a status.
func (b *browser) open(status int, target string) string {
	b.t.Helper()
	return b.read(status, b.do(http.MethodGet, target, nil))
}

func (b *browser) read(status int, resp *http.Response) string {
	b.t.Helper()
	var body strings.Builder
	must.OK(b.t, resp.Write(&body))
	if resp.StatusCode != status {
		b.t.Fatalf("status %d, want %d:\n%s", resp.StatusCode, status, body.String())
	}
	return body.String()
}

var (
	formTag    = regexp.MustCompile(`<form [^>]*method="post" action="([^"]*)"`)
	inputTag   = regexp.MustCompile(`<input [^>]*name="([^"]*)" value="([^"]*)"`)
	checkedTag = regexp.MustCompile(`<input type="checkbox" name="([^"]*)" checked`)
	areaTag    = regexp.MustCompile(`(?s)<textarea[^>]* name="([^"]*)"[^>]*>\n?(.*?)</textarea>`)
)

// lineEnds makes those that browsers send, whatever a page has.
var lineEnds = strings.NewReplacer("\r\n", "\r\n", "\n", "\r\n")

// submit sends the last form of a page as a browser does, with some fields changed.
func (b *browser) submit(page string, changes ...string) *http.Response {
	b.t.Helper()
	forms := formTag.FindAllStringSubmatch(page, -1)
	if forms == nil {
		b.t.Fatalf("there is no form:\n%s", page)
	}
	form := url.Values{}
	for _, m := range append(inputTag.FindAllStringSubmatch(page, -1), areaTag.FindAllStringSubmatch(page, -1)...) {
		form.Set(m[1], lineEnds.Replace(html.UnescapeString(m[2])))
	}
	for _, m := range checkedTag.FindAllStringSubmatch(page, -1) {
		form.Set(m[1], "on")
	}
	for i := 0; i < len(changes); i += 2 {
		form.Set(changes[i], changes[i+1])
	}
	return b.do(http.MethodPost, html.UnescapeString(forms[len(forms)-1][1]), form)
}
