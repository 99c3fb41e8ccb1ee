package page

import (
	"io/fs"
	"regexp"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestTemplatesBuildAddressesWithHref(t *testing.T) {
	query := regexp.MustCompile(`/[a-z-]*\?\S*`)
	for _, name := range must.In(t).Get(fs.Glob(assets, "assets/pa*.html")) {
		if found := query.Find(must.In(t).Get(assets.ReadFile(name))); found != nil {
			t.Errorf("%s has the address %s: use href", name, found)
		}
	}
}
