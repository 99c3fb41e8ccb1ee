package keys

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command"
)

// nameSeparators are the characters that separate the words of a key. A prefix that ends with such a character is probably
// deliberate: /tmp- is meant to match /tmp-1. But a user who types /app may not have thought of /application.
const nameSeparators = "/-_.:"

// siblingsTimeout bounds how long the check in warnOfSiblings can delay a deletion.
const siblingsTimeout = 2 * time.Second

func endsInWord(prefix string) bool {
	return prefix != "" && strings.TrimRight(prefix, nameSeparators) == prefix
}

// warnOfSiblings warns if a prefix also matches keys outside its folder, or if that cannot be checked.
// A failed check must not prevent the deletion, which needs no permission to read.
func warnOfSiblings(ctx context.Context, s *command.Session, c *client.Client, prefix string) {
	if !endsInWord(prefix) {
		return
	}
	checking, cancel := context.WithTimeout(ctx, min(siblingsTimeout, s.Timeout))
	defer cancel()
	given, folder := command.KeyText(prefix), command.KeyText(prefix+"/")
	switch outside, example, err := outsideFolder(checking, c, prefix, 0); {
	case ctx.Err() != nil: // the command was interrupted
	case err != nil:
		s.Logf("warning: %s may also match keys outside %s, which could not be checked; --prefix %[2]s deletes only that folder", given, folder)
	case outside > 0:
		s.Logf("warning: %s also matches keys outside %s, such as %s (%d in all); --prefix %[2]s deletes only that folder",
			given, folder, command.KeyText(example), outside)
	}
}

// deleteQuestion returns the question to ask before a prefix is deleted, or "" if no confirmation is needed. It also works for a
// user who may not read the prefix, or any other key.
func deleteQuestion(ctx context.Context, c *client.Client, prefix string) (string, error) {
	root := prefix == "" || prefix == "/"
	in, err := c.Range(ctx, client.Prefix(prefix), client.CountOnly())
	switch denied := errors.Is(err, client.ErrPermissionDenied); {
	case denied && (root || endsInWord(prefix)):
		return fmt.Sprintf("Delete all keys that begin with %q?", prefix), nil
	case denied:
		return "", nil
	case err != nil || in.Count == 0:
		return "", err
	}
	switch every, err := c.Range(ctx, client.All(), client.CountOnly(), client.AtRevision(in.Revision)); {
	case err != nil && !errors.Is(err, client.ErrPermissionDenied):
		return "", err
	case err == nil && in.Count == every.Count:
		return fmt.Sprintf("Delete everything in the store, %d keys?", in.Count), nil
	case root:
		return fmt.Sprintf("Delete everything below /, %d keys?", in.Count), nil
	case !endsInWord(prefix):
		return "", nil
	}
	outside, example, err := outsideFolder(ctx, c, prefix, in.Revision)
	if err != nil || outside == 0 {
		return "", err
	}
	return fmt.Sprintf("%s also matches keys outside %s, such as %s (%d of %d). Delete them all?",
		command.KeyText(prefix), command.KeyText(prefix+"/"), command.KeyText(example), outside, in.Count), nil
}

// outsideFolder counts the keys that begin with prefix, but are neither that key nor below
// prefix+"/". They sort on both sides of the folder: /app-1 before /app/, and /apple after it.
func outsideFolder(ctx context.Context, c *client.Client, prefix string, revision int64) (count int64, example string, err error) {
	before := client.Interval(prefix+"\x00", prefix+"/")
	after := client.Interval(prefix+string('/'+1), string(keyspace.PrefixEnd([]byte(prefix))))
	for _, span := range []client.Span{before, after} {
		found, err := c.Range(ctx, span, client.KeysOnly(), client.Limit(1), client.AtRevision(revision))
		if err != nil {
			return 0, "", err
		}
		count += found.Count
		if len(found.KVs) > 0 {
			example = found.KVs[0].Key
		}
	}
	return count, example, nil
}
