package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/cli/internal/term"
)

var errInterrupted = errors.New("interrupted")

// argument is an argument, or for "-" what stdin has, up to a number of bytes.
func (s *session) argument(ctx context.Context, arg string, limit int64) ([]byte, error) {
	if arg != "-" {
		return []byte(arg), nil
	}
	if term.Width(s.In) > 0 {
		fmt.Fprintln(s.Err, "kvorum: type the value, then press Ctrl-D on a line of its own")
	}
	var data []byte
	var err error
	read := make(chan struct{})
	go func() { // nothing else ends a read of a terminal or a pipe
		defer close(read)
		data, err = io.ReadAll(io.LimitReader(s.In, limit+1))
	}()
	select {
	case <-ctx.Done():
		return nil, errInterrupted
	case <-read:
	}
	if err != nil {
		return nil, fmt.Errorf("reading stdin: %w", err)
	}
	if int64(len(data)) > limit {
		return nil, api.Errorf(api.KindTooLarge, "stdin has more than %d bytes", limit)
	}
	return data, nil
}

func writeOptions(conditional bool, ifRevision int64, prev bool, id string) ([]client.WriteOption, error) {
	var opts []client.WriteOption
	if conditional {
		if ifRevision < 0 {
			return nil, usagef("--if-revision %d: want 0 or more", ifRevision)
		}
		opts = append(opts, client.IfRevision(ifRevision))
	}
	if prev {
		opts = append(opts, client.WithPrev())
	}
	if id != "" {
		opts = append(opts, client.MsgID(id))
	}
	return opts, nil
}

// spanOf is the key, prefix or everything that arguments name.
func spanOf(args []string, prefix bool) client.Span {
	switch {
	case len(args) == 0:
		return client.All()
	case prefix || args[0] != "" && args[0][len(args[0])-1] == '/':
		return client.Prefix(args[0])
	}
	return client.Key(args[0])
}

func leaseID(text string) (int64, error) {
	id, err := strconv.ParseUint(text, 16, 64)
	if err != nil || len(text) != 16 || id == 0 {
		return 0, usagef("invalid lease ID %q: want 16 hex digits", text)
	}
	return int64(id), nil
}

// splitCommand separates the arguments after "--".
func (s *session) splitCommand(args []string) (before, command []string) {
	dash := slices.Index(s.args, "--")
	n := len(s.args) - dash - 1
	if dash < 0 || n > len(args) {
		return args, nil
	}
	return args[:len(args)-n], args[len(args)-n:]
}

// maxKeys bounds the keys of one get or del.
const maxKeys = 1000

// readFlags are the flags of commands that read.
type readFlags struct {
	revision, minRevision int64
	serializable          bool
	at                    string
}

func (r *readFlags) add(fs *pflag.FlagSet) {
	fs.Int64Var(&r.revision, "revision", 0, "read at revision `N`")
	fs.StringVar(&r.at, "at", "", "read as of a `TIME` or revision, also from retained versions")
	fs.BoolVar(&r.serializable, "serializable", false, "read from any node without a quorum; the result may be stale")
	fs.Int64Var(&r.minRevision, "min-revision", 0, "serializable read of revision `N` or later")
}

// needsNoLeader reports whether any node can answer the read at once.
func (r *readFlags) needsNoLeader() bool { return r.serializable && r.minRevision == 0 }

func (r *readFlags) options() ([]client.ReadOption, error) {
	if r.revision < 0 || r.minRevision < 0 {
		return nil, usagef("a revision must not be negative")
	}
	if r.at != "" && (r.revision != 0 || r.minRevision != 0 || r.serializable) {
		return nil, usagef("--at cannot be used with --revision, --min-revision or --serializable")
	}
	opts := []client.ReadOption{client.AtRevision(r.revision)}
	if r.serializable {
		opts = append(opts, client.Serializable())
	}
	if r.minRevision > 0 {
		opts = append(opts, client.MinRevision(r.minRevision))
	}
	return opts, nil
}

// moment is what --at names; zero without the flag.
func (r *readFlags) moment(s *session, fs *pflag.FlagSet) (client.Moment, error) {
	if !fs.Changed("at") {
		return client.Moment{}, nil
	}
	return s.momentOf("--at", r.at)
}

// prefixOf ends a PREFIX argument with a slash, so that /app does not include /apple.
func prefixOf(arg string) (string, error) {
	if arg == "" {
		return "", usagef("PREFIX is empty")
	}
	return strings.TrimSuffix(arg, "/") + "/", nil
}
