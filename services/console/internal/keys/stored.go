package keys

import (
	"context"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

// storedPast lists the stored versions of a key up to a revision, retained ones included.
func storedPast(ctx context.Context, c *client.Client, key string, at int64) (*keyHistory, error) {
	page, err := c.Versions(ctx, client.Key(key), client.VersionsQuery{Before: api.Position{Revision: at + 1}, Limit: page.EntriesMax})
	if err != nil {
		return nil, err
	}
	if err := completeRevision(ctx, c, key, page); err != nil {
		return nil, err
	}
	p := &keyHistory{Compacted: page.Truncated}
	for _, e := range page.Events {
		p.Versions = append(p.Versions, versionOf(e))
	}
	if n := len(p.Versions); page.More && n > 0 {
		p.Next = p.Versions[n-1].Revision - 1
	}
	return p, nil
}

// completeRevision extends a page of a key's versions that ends inside a revision. It adds the key's earlier changes in that
// revision, of which there are at most two. The next page can then start at the previous revision.
func completeRevision(ctx context.Context, c *client.Client, key string, page *client.VersionsPage) error {
	for page.More && len(page.Events) > 0 {
		last := page.Events[len(page.Events)-1].Position
		if last.Sub == 0 {
			return nil
		}
		older, err := c.Versions(ctx, client.Key(key), client.VersionsQuery{Before: last, Limit: 1})
		if err != nil || len(older.Events) == 0 || older.Events[0].Position.Revision != last.Revision {
			return err
		}
		page.Events = append(page.Events, older.Events[0])
		page.More, page.Truncated = older.More, older.Truncated
	}
	return nil
}

// storedChange returns a key's version as of a revision, and the one before it, which is nil
// if that is no longer stored.
func storedChange(ctx context.Context, c *client.Client, key string, at int64) (of version, before *version, err error) {
	page, err := c.Versions(ctx, client.Key(key), client.VersionsQuery{Before: api.Position{Revision: at + 1}, Limit: 1, Prev: true})
	switch {
	case err != nil:
		return of, nil, err
	case len(page.Events) == 0:
		return of, nil, api.Errorf(api.KindNotFound, "no version of this key is stored for revision %d", at)
	}
	e := page.Events[0]
	if e.Prev, err = changeset.Replaced(ctx, c, e); err != nil {
		return of, nil, err
	}
	if e.Prev != nil {
		before = &version{KeyValue: *e.Prev, Revision: e.Prev.ModRevision}
	} else if e.Created() {
		before = &version{Deleted: true}
	}
	return versionOf(e), before, nil
}

func versionOf(e client.Event) version {
	return version{KeyValue: e.KV, Revision: e.Position.Revision, Deleted: e.Delete, Expired: e.Expired, Purged: e.Purged, Shown: display.PreviewOf(e.KV.Value)}
}
