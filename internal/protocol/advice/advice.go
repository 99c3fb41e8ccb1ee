// Package advice helps users of stock NATS clients who have sent a request to a wrong subject: its errors name the subject that
// the user probably meant. The package changes only the texts of errors, and never an error that the state machine returns.
package advice

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/subject"
	"github.com/kvorum/kvorum/libs/shared/ops"
)

// Key decodes the tokens that follow an operation's subject, such as "kv.get.". It is like subject.Decode, but its errors have
// advice.
func Key(operation, tokens string) ([]byte, error) {
	key, err := subject.Decode(tokens)
	if err == nil {
		return key, nil
	}
	if parent, ok := beforeWildcard(tokens); ok {
		return nil, api.Errorf(api.KindBadKey, "a request takes no wildcards: to list the keys below a prefix, use %s; %s and %s take a range in the body",
			prefixSubject(api.SubjectList, parent), api.SubjectRange, api.SubjectDeleteRange)
	}
	if pasted, ok := pastedKey(tokens); ok {
		form, err := subject.Encode([]byte(pasted))
		if err != nil {
			return nil, err
		}
		advice := fmt.Sprintf("for the key %q, use %s", pasted, operation+form)
		if strings.HasSuffix(pasted, "/") {
			advice += fmt.Sprintf(`; for the keys below it, send {"key":%q,"prefix":true} to %s or %s`, pasted, api.SubjectRange, api.SubjectDeleteRange)
		}
		return nil, api.Errorf(api.KindBadKey, "a subject has dots where a key has slashes: %s", advice)
	}
	return nil, err
}

// Prefix decodes the tokens that follow an operation's subject, such as "kv.list". It is like subject.DecodePrefix, but its
// errors have advice.
func Prefix(operation, tokens string) (key, rangeEnd []byte, err error) {
	key, rangeEnd, err = subject.DecodePrefix(tokens)
	if err == nil {
		return key, rangeEnd, nil
	}
	if parent, ok := beforeWildcard(tokens); ok {
		err = api.Errorf(api.KindBadKey, "a request takes no wildcards, and a prefix selects all keys below it: use %s", prefixSubject(operation, parent))
	} else if _, ok := pastedKey(tokens); ok {
		err = api.Errorf(api.KindBadKey, "a subject has dots where a prefix has slashes: use %s", prefixSubject(operation, tokens))
	}
	return nil, nil, err
}

// beforeWildcard returns the whole segments before the first wildcard, if there is one.
func beforeWildcard(tokens string) (parent string, ok bool) {
	i := strings.IndexAny(tokens, "*>")
	if i < 0 {
		return "", false
	}
	separator := "."
	if strings.Contains(tokens[:i], "/") {
		separator = "/"
	}
	return tokens[:strings.LastIndex(tokens[:i], separator)+1], true
}

// pastedKey recovers a key that a user has pasted into a subject with its slashes, either plain or URL-encoded. Dots before the
// first slash separate segments, as in any subject. Later dots, escaped or not, are part of the key, as they are in a host name.
func pastedKey(tokens string) (key string, ok bool) {
	segments, rest, ok := strings.Cut(strings.NewReplacer("%2F", "/", "%2f", "/").Replace(tokens), "/")
	rest = strings.NewReplacer("%2E", ".", "%2e", ".").Replace(rest)
	if !ok || segments == "" {
		return "/" + rest, ok
	}
	parent, err := subject.Decode(strings.TrimSuffix(segments, "."))
	return string(parent) + "/" + rest, err == nil
}

// prefixSubject returns the subject of an operation for a prefix, which is given as tokens or as a pasted key.
func prefixSubject(operation, tokens string) string {
	if pasted, ok := pastedKey(tokens); ok {
		// If the prefix has no subject form, tokens is empty and the subject selects the whole store.
		tokens, _ = subject.Encode([]byte(strings.TrimSuffix(pasted, "/")))
	}
	return strings.TrimSuffix(operation+"."+tokens, ".")
}

// synonyms maps the verbs of command lines and of other stores to the name of the corresponding operation.
var synonyms = map[string]string{
	"set": "put", "write": "put", "read": "get", "del": "delete", "rm": "delete", "remove": "delete",
	"ls": "list", "keys": "list", "health": "status", "members": "member-list", "member.list": "member-list",
	"log": "versions", "delete_range": "delete-range", "deleterange": "delete-range",
	"lease.renew": "lease-keepalive", "lease.keep-alive": "lease-keepalive", "lease.ttl": "lease-info", "lease.create": "lease-grant",
}

// UnknownOperation returns the error for a subject that belongs to no operation.
func UnknownOperation(asked string) error {
	return api.Errorf(api.KindUnknownOperation, "unknown operation %s: %s", asked, operationFor(asked))
}

func operationFor(asked string) string {
	rest := strings.TrimPrefix(asked, "kv.")
	verb, tokens, _ := strings.Cut(rest, ".")
	verb = strings.ToLower(verb)
	switch verb {
	case "watch", "sub", "subscribe":
		return "changes need no request: subscribe to " + subscriptionFor(tokens)
	case "update":
		return fmt.Sprintf("to put a key only if it is unchanged, send its revision in the header %s to %s", api.HeaderIfRevision, api.SubjectPut+cmp.Or(tokens, "KEY"))
	case "create":
		return fmt.Sprintf("to put a key only if it is new, send the header %s: 0 to %s", api.HeaderIfRevision, api.SubjectPut+cmp.Or(tokens, "KEY"))
	}
	var group []string
	for _, op := range ops.All {
		if op.Name == synonyms[rest] {
			return "use " + subjectOf(op, "")
		}
		if op.Name == verb || op.Name == synonyms[verb] {
			return "use " + subjectOf(op, tokens)
		}
		if strings.HasPrefix(op.Subject, "kv."+verb+".") {
			group = append(group, subjectOf(op, ""))
		}
	}
	if len(group) == 0 {
		group = []string{api.SubjectGet + "KEY", api.SubjectPut + "KEY", api.SubjectDelete + "KEY", api.SubjectList + ".PREFIX", api.SubjectTxn, "another subject of the protocol"}
	}
	return "use " + strings.Join(group[:len(group)-1], ", ") + " or " + group[len(group)-1]
}

// subscriptionFor returns the subjects of the events of a key or prefix, which is given as tokens or as a pasted key.
func subscriptionFor(tokens string) string {
	parent, wildcard := beforeWildcard(tokens)
	if !wildcard {
		parent = tokens
	}
	key := prefixSubject(strings.TrimSuffix(api.SubjectWatch, "."), parent)
	if wildcard || tokens == "" || strings.HasSuffix(tokens, "/") {
		return key + ".>"
	}
	return key + " for that key, or " + key + ".> for the keys below it"
}

// subjectOf returns the subject of an operation, with the tokens if it takes any.
func subjectOf(op ops.Op, tokens string) string {
	switch {
	case op.Subject == api.SubjectDefragment:
		return op.Subject + "NODE"
	case strings.HasSuffix(op.Subject, "."):
		return op.Subject + cmp.Or(tokens, "KEY")
	case tokens == "":
		return op.Subject
	case op.Has(ops.Prefixed):
		return op.Subject + "." + tokens
	}
	return op.Subject + " with its arguments in the body"
}
