package subcommand

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// readableMax bounds the permissions that ExplainDenied names.
const readableMax = 5

// ExplainDenied extends the permission error of a command that reads all keys by default. It lists the keys that the user may
// read, and suggests a command line that selects them. The command does not simply read those keys instead, because a partial
// result would look like the whole store.
func ExplainDenied(ctx context.Context, s *Session, name string, args []string, err error) error {
	if !errors.Is(err, client.ErrPermissionDenied) || s.Client == nil {
		return err
	}
	if strings.Contains(err.Error(), `" may not write `) { // undo was denied a write, so reading other keys would not help
		return err
	}
	var readable []string
	var hint string
	for _, p := range readableChildren(ctx, s.Client) {
		key, end := string(p.GetKey()), string(p.GetRangeEnd())
		text := KeyText(key)
		switch {
		case keyspace.Unbounded(p.GetRangeEnd()):
			text = "from " + text + " on"
		case end != "" && end != string(keyspace.PrefixEnd(p.GetKey())):
			text = "from " + text + " to before " + KeyText(end)
		case hint == "":
			hint = readHint(s, name, args, KeyOrPrefix{Key: key, Prefix: end != ""})
		}
		if !slices.Contains(readable, text) {
			readable = append(readable, text)
		}
	}
	if len(readable) > readableMax {
		readable = append(readable[:readableMax], "and more")
	}
	message := err.Error()
	if len(readable) > 0 {
		message += "; you may read " + strings.Join(readable, ", ") + hint
	}
	return errors.New(message)
}

// readHint returns the end of a message that suggests a command for a selection, or "" if the command cannot select those keys.
func readHint(s *Session, name string, args []string, what KeyOrPrefix) string {
	words, folder := KeyArgs(what.Key, false), strings.HasSuffix(what.Key, "/")
	switch {
	case name == "du" && !what.Prefix, name == "undo" && !what.Prefix && folder:
		return ""
	case !what.Prefix && (name == "list" || folder):
		name = "get"
	case name == "diff" && what.Prefix && !folder:
		return ""
	case name == "diff":
		words = append([]string{"--key=" + what.Key}, args...)
	case name == "undo": // the selection is only a guess, so the suggested command must not write
		words = append([]string{"--dry-run", args[0]}, GuardedKeyArgs(what.Key, what.Prefix)...)
	case name != "list" && name != "du":
		words = KeyArgs(what.Key, what.Prefix)
	}
	return ": try " + Line(s, name, words...)
}
