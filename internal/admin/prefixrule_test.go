package admin

import (
	"errors"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestAcceptsNamesThatEndWithASeparator(t *testing.T) {
	for _, prefix := range []string{"/app/", "app/", "/tmp-", "job_", "orders.", "user:", "/a//"} {
		if err := CheckPrefix(prefix); err != nil {
			t.Errorf("%q: %v", prefix, err)
		}
	}
}

func TestRefusesAndSuggests(t *testing.T) {
	for prefix, want := range map[string]string{
		"": "", "/": "", "//": "", "/-": "", ".": "", "/*": "", "*": "", ">": "", " ": "",
		"/app": "/app/", "/app/ ": "/app/", "/shop/*": "/shop/", "/shop*": "/shop/", "/shop/**": "/shop/", "/shop/>": "/shop/", "shop.>": "/shop/",
		// The text before these wildcards selects far more than the pattern.
		"/shop/*/cart/": "", "/shop/*.tmp": "", "/shop/*/cart/*": "", "shop.*.cart": "", "shop.*.cart.>": "",
	} {
		t.Run(prefix, func(t *testing.T) {
			var refusal *PrefixError
			must.Equal(t, errors.As(CheckPrefix(prefix), &refusal), true)
			must.Equal(t, refusal.Suggestion, want)
		})
	}
}
