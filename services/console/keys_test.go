package console

import (
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

func TestKeyPageHasNATSCommands(t *testing.T) {
	s := start(t)
	b := s.browser()
	nats := "nats --server '" + s.client.Conn().ConnectedUrl() + "'"
	for key, want := range map[string]string{
		"/hosts/example.com":     nats + " req --raw 'kv.get.hosts.example%2Ecom' ''<",
		"db.primary":             "<code>~.db%2Eprimary</code>",
		"/it's":                  nats + ` sub 'kvwatch.it'\''s'<`,
		strings.Repeat("/a", 17): ">" + nats + " sub 'kvwatch." + strings.Repeat("a.", 16) + "%~'<",
	} {
		s.put(key, "")
		if page := html.UnescapeString(b.open(http.StatusOK, "/key?key="+url.QueryEscape(key))); !strings.Contains(page, want) {
			t.Errorf("the page of %q lacks %q:\n%s", key, want, page)
		}
	}
}

// The style sheet hides the elements of the class "listed" in a body of the class "hides-values".
func TestListsHideValues(t *testing.T) {
	s := start(t)
	s.put("/passwords/db", "hunter2")
	s.contend("/sessions", "hunter2")
	b := s.browser()
	listed := regexp.MustCompile(`<span class="listed">hunter2</span>`)
	for _, list := range []string{"/keys?prefix=/passwords/", "/keys?text=db&values=on", "/live", "/locks"} {
		for cookie, hides := range map[string]bool{"": false, cookieHidesValues + "=1": true} {
			b.cookie = cookie
			page := b.open(http.StatusOK, list)
			if !listed.MatchString(page) || strings.Contains(listed.ReplaceAllString(page, ""), "hunter2") {
				t.Errorf("%s lacks the value, or has it where it cannot be hidden:\n%s", list, page)
			}
			if strings.Contains(page, `<body class="hides-values">`) != hides {
				t.Errorf("with the cookie %q, %s is:\n%s", cookie, list, page)
			}
		}
	}
}

func TestChangesHaveTheirRevision(t *testing.T) {
	s := start(t)
	s.put("/a", "")
	if page := s.browser().open(http.StatusOK, "/live"); !strings.Contains(page, "revision 2, <time") {
		t.Errorf("the change lacks its revision:\n%s", page)
	}
}

func TestOverviewNamesVersionAndFanouts(t *testing.T) {
	b := start(t).browser()
	waittest.Until(t, "the version and the fan-out", func() bool {
		page := b.open(http.StatusOK, "/")
		return strings.Contains(page, ">"+svc.ProgramVersion()+"</td>") && strings.Contains(page, "<b>watch</b>")
	})
}
