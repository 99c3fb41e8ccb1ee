package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// TestCurves: from the rows to the table and the pictures.
func TestCurves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rep := runFake(t, &fake{}, "curve-clients/1,curve-clients/16,curve-values/32,curve-history/100,curve-keys/1000,curve-nodes/3")
		if rep.Failed != nil {
			t.Fatal(rep.Failed)
		}
		clients := curves[0].grid(rep)
		if len(clients) != 3 || clients[0][3] != "gets/s, Kvorum" || clients[2][0] != "16" || !strings.HasPrefix(clients[2][3], "15") && !strings.HasPrefix(clients[2][3], "16") || clients[2][4] != "" {
			t.Errorf("%q", clients)
		}
		if l := rep.Results["curve-keys/1000"]["kvorum"][0].Load; l == nil || len(l.Restarts) != 1 {
			t.Errorf("restarts: %+v", l)
		}
		dir := t.TempDir()
		must.OK(t, rep.saveCurves(dir))
		for _, c := range curves {
			b, err := os.ReadFile(filepath.Join(dir, "curves-"+c.name+".svg"))
			must.OK(t, err)
			if !strings.Contains(string(b), "<title>"+c.title+"</title>") {
				t.Errorf("the picture of %s lacks its title", c.name)
			}
		}
		path := filepath.Join(dir, "page.md")
		must.OK(t, rep.saveMarkdown(path, ""))
		if b, _ := os.ReadFile(path); !strings.Contains(string(b), "](curves-keys.svg)\n\n| keys | puts/s, Kvorum |") {
			t.Errorf("no picture above its table:\n%s", b)
		}
	})
}
