package subcommand

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// TimeHelp is the sentence of a help text about the forms of a time.
const TimeHelp = "A time is " + input.MomentForms + "."

// MomentOf parses a revision or a time. It prints a local or relative time to stderr as an absolute time with its zone.
// A time to the second includes the changes during that second.
func (s *Session) MomentOf(name, arg string) (client.Moment, error) {
	m, err := s.parseMoment(name, arg)
	return client.Moment{Revision: m.Revision, Time: m.Time}, err
}

// StartOf is like MomentOf, for the start of a period. To include the same changes, it returns the start of a second.
func (s *Session) StartOf(name, arg string) (client.Moment, error) {
	m, err := s.parseMoment(name, arg)
	return client.Moment{Revision: m.Revision, Time: m.Start}, err
}

func (s *Session) parseMoment(name, arg string) (input.Moment, error) {
	m, err := input.ParseMoment(arg, time.Now())
	if err != nil {
		return input.Moment{}, Usagef("%s %v", name, err)
	}
	if m.Implied {
		s.Logf("%q is %s", arg, m)
	}
	return m, nil
}

// ExplainCompacted adds a hint to the error for a compacted --revision, or for a list that a purge has overtaken.
func ExplainCompacted(fs *pflag.FlagSet, err error) error {
	switch purged := api.IsPurged(err); {
	case purged && !fs.Changed("revision") && !fs.Changed("at"):
		return fmt.Errorf("%w since the list began, so the list is incomplete: repeat it, and redirect it to a file if its reader is slow", err)
	case !purged && fs.Changed("revision") && errors.Is(err, client.ErrCompacted):
		return fmt.Errorf("%w; --at also reads the versions that kvorum retain keeps", err)
	}
	return err
}

// ListAt lists a span as of a moment. For the zero moment, the options say how to read.
func ListAt(ctx context.Context, c *client.Client, span client.Span, at client.Moment, opts []client.ReadOption) iter.Seq2[client.KeyValue, error] {
	if at == (client.Moment{}) {
		return c.List(ctx, span, opts...)
	}
	return c.ListAt(ctx, span, at, opts...)
}

// KeyAt is like ListAt, for a single key.
func KeyAt(ctx context.Context, c *client.Client, key string, at client.Moment, opts []client.ReadOption) (*client.RangeResult, error) {
	if at == (client.Moment{}) {
		return c.Range(ctx, client.Key(key), opts...)
	}
	kv, err := c.GetAt(ctx, key, at)
	if errors.Is(err, client.ErrNotFound) {
		return &client.RangeResult{}, nil
	}
	return &client.RangeResult{KVs: []client.KeyValue{kv}}, err
}

// CountAt is like ListAt, but returns only the number of keys.
func CountAt(ctx context.Context, c *client.Client, span client.Span, at client.Moment, opts []client.ReadOption) (n int64, err error) {
	if at != (client.Moment{}) {
		err = Each(c.ListAt(ctx, span, at, client.KeysOnly()), 0, func(client.KeyValue) error { n++; return nil })
		return n, err
	}
	res, err := c.Range(ctx, span, append(opts, client.CountOnly())...)
	if err != nil {
		return 0, err
	}
	return res.Count, nil
}
