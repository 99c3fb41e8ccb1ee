package keys

import (
	"cmp"
	"context"
	"strings"
	"sync"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

// entry is a row in a list of keys: a key, or a folder for all keys that continue after the next slash.
type entry struct {
	Name   string // the key without the folder that is listed
	Key    string // the full key; for a folder, the prefix of its keys
	Folder bool
	Count  int64       // the number of keys in a folder
	Size   *folderSize // nil if it is not known
	KV     client.KeyValue
	Shown  display.Preview
}

// listing is a page of the keys that begin with a prefix.
type listing struct {
	Prefix     string
	Folder     string // the prefix up to its last slash
	Entries    []entry
	Count      int64  // the number of all keys with the prefix
	Next       string // where the next page begins, "" on the last one
	Revision   int64
	Unmeasured string // why the sizes of some folders are missing
}

// list reads a page of a listing. Only the values that fit into the first reply get a preview.
func list(ctx context.Context, c *client.Client, prefix, from string) (*listing, error) {
	l := &listing{Prefix: prefix, Folder: prefix[:strings.LastIndex(prefix, "/")+1]}
	at, end := max(prefix, from), page.EndOf(prefix)
	if end != "" && at >= end {
		return l, l.countAll(ctx, c)
	}
	span, opts := client.Interval(at, end), []client.ReadOption{client.Limit(page.EntriesMax), client.Folders()}
	reply, err := c.Range(ctx, span, opts...)
	if err != nil {
		return nil, err
	}
	l.Revision = reply.Revision
	values := reply.KVs
	if reply.More && len(values) < page.EntriesMax {
		reply, err = c.Range(ctx, span, l.asOf(append(opts, client.KeysOnly())...)...)
		if err != nil {
			return nil, err
		}
	}
	for i, kv := range reply.KVs {
		e := entry{Name: kv.Key[len(l.Folder):], Key: kv.Key, Folder: kv.Folder, KV: kv}
		if i < len(values) {
			e.Shown = display.PreviewOf(values[i].Value)
		}
		l.Entries = append(l.Entries, e)
	}
	if reply.More {
		l.Next = page.KeyAfter(reply.KVs[len(reply.KVs)-1].Key)
	}
	return l, l.countAll(ctx, c)
}

// asOf adds the options that make a request read the same revision as the listing's first request.
func (l *listing) asOf(opts ...client.ReadOption) []client.ReadOption {
	if l.Revision != 0 {
		opts = append(opts, client.AtRevision(l.Revision), client.MinRevision(l.Revision))
	}
	return opts
}

// countAll counts the keys in each folder and under the whole prefix. The requests are concurrent, so the client batches them.
func (l *listing) countAll(ctx context.Context, c *client.Client) error {
	var wait sync.WaitGroup
	errs := make([]error, len(l.Entries)+1)
	ask := func(prefix string, n *int64, err *error) {
		wait.Go(func() {
			var r *client.RangeResult
			r, *err = c.Range(ctx, client.Prefix(prefix), l.asOf(client.CountOnly())...)
			if *err == nil {
				*n = r.Count
			}
		})
	}
	for i := range l.Entries {
		if e := &l.Entries[i]; e.Folder {
			ask(e.Key, &e.Count, &errs[i])
		}
	}
	ask(l.Prefix, &l.Count, &errs[len(l.Entries)])
	wait.Wait()
	return cmp.Or(errs...)
}
