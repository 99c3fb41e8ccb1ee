package console

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
)

// entry is a row in a list of keys: a key, or a folder for all keys that continue after the next slash.
type entry struct {
	Name   string // without the folder that is listed
	Key    string // whole; of a folder, what its keys begin with
	Folder bool
	Count  int64       // of the keys in a folder
	Size   *folderSize // nil if it is not known
	KV     client.KeyValue
	Shown  display.Preview
}

// listing is a page of the keys that begin with a prefix.
type listing struct {
	Prefix     string
	Folder     string // of the prefix: up to its last slash
	Entries    []entry
	Count      int64  // of all keys with the prefix
	Next       string // key with which the next page begins, "" on the last one
	Revision   int64
	Unmeasured string // why folders lack their sizes
}

// list reads a page. It passes over what is in folders, however much that is, and does not
// read what comes after the page.
func list(ctx context.Context, c *client.Client, prefix, from string) (*listing, error) {
	l := &listing{Prefix: prefix, Folder: prefix[:strings.LastIndex(prefix, "/")+1]}
	at, end := max(prefix, from), endOf(prefix)
	previews := previewsBytes
	for limit := int64(entriesMax + 1); end == "" || at < end; {
		small, values := client.KeysOnly(), previews > 0
		if values {
			small = func(r *kvpb.RangeRequest) { r.MaxBytes = previewBytes }
		}
		page, err := c.Range(ctx, client.Interval(at, end), l.asOf(client.Limit(limit), small)...)
		if err != nil {
			return nil, err
		}
		if l.Revision == 0 {
			l.Revision = page.Revision
		}
		before := len(l.Entries)
		for _, kv := range page.KVs {
			previews -= len(kv.Value)
			if kv.Key < at {
				continue // in a folder that is listed
			}
			if len(l.Entries) == entriesMax {
				l.Next = kv.Key
				return l, l.countAll(ctx, c)
			}
			e := l.entry(kv, values)
			l.Entries = append(l.Entries, e)
			at = after(kv.Key)
			if e.Folder {
				at = endOf(e.Key)
			}
			if at == "" { // nothing can follow
				return l, l.countAll(ctx, c)
			}
		}
		if !page.More {
			break
		}
		// Where much is in folders, most of what is read is passed over.
		limit = min(entriesMax+1, 4*int64(len(l.Entries)-before)+1)
	}
	return l, l.countAll(ctx, c)
}

// asOf has all requests see what the first one has seen.
func (l *listing) asOf(opts ...client.ReadOption) []client.ReadOption {
	if l.Revision != 0 {
		opts = append(opts, client.AtRevision(l.Revision), client.MinRevision(l.Revision))
	}
	return opts
}

func (l *listing) entry(kv client.KeyValue, read bool) entry {
	name := kv.Key[len(l.Folder):]
	first := 0
	if l.Folder == "" && strings.HasPrefix(name, "/") {
		first = 1 // the slash with which most keys begin is no folder of its own
	}
	if i := strings.IndexByte(name[first:], '/'); i >= 0 {
		name = name[:first+i+1]
		return entry{Name: name, Key: l.Folder + name, Folder: true}
	}
	e := entry{Name: name, Key: kv.Key, KV: kv}
	if read {
		e.Shown = display.PreviewOf(kv.Value)
	}
	return e
}

// countAll counts the keys of the folders and of the whole. The requests share a message.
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
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		return errs[i]
	}
	return nil
}

// endOf is the first key behind all that begin with a prefix, "" if there can be none.
func endOf(prefix string) string { return string(keyspace.Prefix([]byte(prefix)).Upper) }

// after is the first key that can follow a key, "" if none can.
func after(key string) string {
	if len(key) < api.MaxKeyBytes {
		return key + "\x00"
	}
	return endOf(key)
}
