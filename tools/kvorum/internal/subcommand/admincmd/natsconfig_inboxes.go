package admincmd

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// defaultInbox is the inbox prefix of NATS's client libraries.
const defaultInbox = "_INBOX"

// inboxPrefix matches the accepted inbox prefixes, which need no quoting in shell commands and file names.
var inboxPrefix = regexp.MustCompile(`^[A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*$`)

// reservedTokens are the first tokens of subjects that the store or the configuration uses for something else.
var reservedTokens = []string{"kv", "kvwatch", "kvtail", "kvprogress", "kvas", "kvat", "kvunknown", discardedSubject, "_R_", "_GR_"}

func (c *hubConfig) checkInboxes() error {
	if len(c.Inboxes) > 0 && (c.Domain == "" || len(c.Accounts) == 0) {
		return errors.New("--inbox-prefixes applies only to imports of the KeyValue API: add --account and --nats-kv-domain, or remove it")
	}
	for _, prefix := range c.Inboxes {
		first, _, _ := strings.Cut(prefix, ".")
		switch {
		case !inboxPrefix.MatchString(prefix):
			return fmt.Errorf("--inbox-prefixes %q: want letters, digits, -, _ and separating dots, such as _INBOX_billing", prefix)
		case slices.Contains(reservedTokens, first):
			return fmt.Errorf("--inbox-prefixes %s: subjects that start with %s are reserved", prefix, first)
		}
	}
	return nil
}

// inboxExports returns the exports through which watches of the KeyValue API get their entries. It leaves out each prefix that
// another one covers, because a client would get every entry twice.
func (c *hubConfig) inboxExports() (all []hubExport) {
	prefixes := slices.Compact(slices.Sorted(slices.Values(append([]string{defaultInbox}, c.Inboxes...))))
	for _, prefix := range prefixes {
		if slices.ContainsFunc(prefixes, func(other string) bool { return strings.HasPrefix(prefix, other+".") }) {
			continue
		}
		name := keyValueExport + "-watches"
		if prefix != defaultInbox {
			name += "-" + prefix
		}
		all = append(all, hubExport{"stream", name, prefix + ".>"})
	}
	return all
}
