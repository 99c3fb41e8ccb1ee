package subcommand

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
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// ErrInterrupted ends a command that a signal has stopped.
var ErrInterrupted = errors.New("interrupted")

// Argument returns arg or, if arg is "-", the content of stdin. It fails if stdin has more than limit bytes.
func (s *Session) Argument(ctx context.Context, arg string, limit int64) ([]byte, error) {
	if arg != "-" {
		return []byte(arg), nil
	}
	if term.Width(s.In) > 0 {
		fmt.Fprintln(s.Err, "kvorum: type the value, then press Ctrl-D on a line of its own")
	}
	var data []byte
	var err error
	read := make(chan struct{})
	go func() { // read in a goroutine, because a read of a terminal or pipe cannot be canceled
		defer close(read)
		data, err = io.ReadAll(io.LimitReader(s.In, limit+1))
	}()
	select {
	case <-ctx.Done():
		return nil, ErrInterrupted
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

// WriteOptions turns the flags that writes share into options.
func WriteOptions(conditional bool, ifRevision int64, prev bool, id string) ([]client.WriteOption, error) {
	var opts []client.WriteOption
	if conditional {
		if ifRevision < 0 {
			return nil, Usagef("--if-revision %d: want 0 or more", ifRevision)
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

// SpanOf returns the keys that the arguments select: all keys without an argument, and otherwise a key or a prefix. An argument
// that ends with a slash is always a prefix.
func SpanOf(args []string, prefix bool) client.Span {
	switch {
	case len(args) == 0:
		return client.All()
	case prefix || (args[0] != "" && args[0][len(args[0])-1] == '/'):
		return client.Prefix(args[0])
	}
	return client.Key(args[0])
}

// LeaseID parses a lease ID of 16 hex digits.
func LeaseID(text string) (int64, error) {
	id, err := strconv.ParseUint(text, 16, 64)
	if err != nil || len(text) != 16 || id == 0 {
		return 0, Usagef("invalid lease ID %q: want 16 hex digits", text)
	}
	return int64(id), nil
}

// SplitCommand separates the arguments after "--".
func (s *Session) SplitCommand(args []string) (before, command []string) {
	dash := slices.Index(s.Args, "--")
	n := len(s.Args) - dash - 1
	if dash < 0 || n > len(args) {
		return args, nil
	}
	return args[:len(args)-n], args[len(args)-n:]
}

// MaxKeys bounds the keys of one get or del.
const MaxKeys = 1000

// ReadFlags are the flags of commands that read.
type ReadFlags struct {
	Revision, MinRevision int64
	Serializable          bool
	at                    string
}

// Add defines the flags in fs.
func (r *ReadFlags) Add(fs *pflag.FlagSet) {
	fs.Int64Var(&r.Revision, "revision", 0, "read at revision `N`")
	fs.StringVar(&r.at, "at", "", "read as of a `TIME` or revision, also from retained versions")
	fs.BoolVar(&r.Serializable, "serializable", false, "read from any node without a quorum; the result may be stale")
	fs.Int64Var(&r.MinRevision, "min-revision", 0, "serializable read of revision `N` or later")
}

// NeedsNoLeader reports whether any node can answer the read at once.
func (r *ReadFlags) NeedsNoLeader() bool { return r.Serializable && r.MinRevision == 0 }

// Options turns the flags into options.
func (r *ReadFlags) Options() ([]client.ReadOption, error) {
	if r.Revision < 0 || r.MinRevision < 0 {
		return nil, Usagef("a revision must not be negative")
	}
	if r.at != "" && (r.Revision != 0 || r.MinRevision != 0 || r.Serializable) {
		return nil, Usagef("--at cannot be used with --revision, --min-revision or --serializable")
	}
	opts := []client.ReadOption{client.AtRevision(r.Revision)}
	if r.Serializable {
		opts = append(opts, client.Serializable())
	}
	if r.MinRevision > 0 {
		opts = append(opts, client.MinRevision(r.MinRevision))
	}
	return opts, nil
}

// Moment returns the revision or time of --at, or the zero Moment without that flag.
func (r *ReadFlags) Moment(s *Session, fs *pflag.FlagSet) (client.Moment, error) {
	if !fs.Changed("at") {
		return client.Moment{}, nil
	}
	return s.MomentOf("--at", r.at)
}

// PrefixOf ends a PREFIX argument with a slash, so that /app does not include /apple.
func PrefixOf(arg string) (string, error) {
	if arg == "" {
		return "", Usagef("PREFIX is empty")
	}
	return strings.TrimSuffix(arg, "/") + "/", nil
}
