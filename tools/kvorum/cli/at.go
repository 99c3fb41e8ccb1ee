package cli

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/input/moment"
	"github.com/kvorum/kvorum/libs/client"
)

const timeHelp = "A time is " + moment.Forms + "."

// momentOf parses a revision or a time. It echoes a local or relative time with its zone.
func (s *session) momentOf(name, arg string) (client.Moment, error) {
	m, err := moment.Parse(arg, time.Now())
	if err != nil {
		return client.Moment{}, usagef("%s %v", name, err)
	}
	if m.Implied {
		s.logf("%q is %s", arg, m)
	}
	return client.Moment{Revision: m.Revision, Time: m.Time}, nil
}

// explainCompacted points from --revision to --at.
func explainCompacted(fs *pflag.FlagSet, err error) error {
	if fs.Changed("revision") && errors.Is(err, client.ErrCompacted) {
		return fmt.Errorf("%w; --at also reads the versions that kvorum retain keeps", err)
	}
	return err
}

// listAt lists a span as of a moment. For the zero moment, the options say how to read.
func listAt(ctx context.Context, c *client.Client, span client.Span, at client.Moment, opts []client.ReadOption) iter.Seq2[client.KeyValue, error] {
	if at == (client.Moment{}) {
		return c.List(ctx, span, opts...)
	}
	return c.ListAt(ctx, span, at, opts...)
}

// keyAt is listAt for one key.
func keyAt(ctx context.Context, c *client.Client, key string, at client.Moment, opts []client.ReadOption) (*client.RangeResult, error) {
	if at == (client.Moment{}) {
		return c.Range(ctx, client.Key(key), opts...)
	}
	kv, err := c.GetAt(ctx, key, at)
	if errors.Is(err, client.ErrNotFound) {
		return &client.RangeResult{}, nil
	}
	return &client.RangeResult{KVs: []client.KeyValue{kv}}, err
}

// countAt is listAt for the number of keys.
func countAt(ctx context.Context, c *client.Client, span client.Span, at client.Moment, opts []client.ReadOption) (n int64, err error) {
	if at != (client.Moment{}) {
		err = each(c.ListAt(ctx, span, at, client.KeysOnly()), 0, func(client.KeyValue) error { n++; return nil })
		return n, err
	}
	res, err := c.Range(ctx, span, append(opts, client.CountOnly())...)
	if err != nil {
		return 0, err
	}
	return res.Count, nil
}
