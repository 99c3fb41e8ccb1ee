package console

import (
	"context"
	"errors"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
)

// version is what a revision made of a key.
type version struct {
	client.KeyValue // without a value if Deleted
	Revision        int64
	Deleted         bool
	Expired         bool
	Shown           display.Preview
}

// content is what to compare; nil for a deletion.
func (v version) content() []byte {
	if v.Deleted {
		return nil
	}
	return display.Content(v.KeyValue)
}

// Whole is the value as its page shows it.
func (v version) Whole() display.View { return display.Show(v.Key, v.Value).View() }

// keyHistory is what a key was, the newest first.
type keyHistory struct {
	Versions []version
	Next     int64 // revision to continue from, 0 at the end
	// Compacted: older versions may have been compacted. Unknown: it would take too long to find out.
	Compacted, Unknown bool
}

// pastOf goes from version to version, each by a read as of the revision before. Only where
// the key did not exist, it looks through the changes of the store.
func pastOf(ctx context.Context, c *client.Client, key string, at int64) (*keyHistory, error) {
	p := &keyHistory{}
	for bytes := 0; at > 0; {
		if len(p.Versions) == entriesMax || bytes > previewsBytes {
			p.Next = at
			return p, nil
		}
		kv, err := c.Get(ctx, key, client.AtRevision(at))
		switch {
		case err == nil:
			p.Versions = append(p.Versions, version{KeyValue: kv, Revision: kv.ModRevision, Shown: display.PreviewOf(kv.Value)})
			at, bytes = kv.ModRevision-1, bytes+len(kv.Value)
			continue
		case errors.Is(err, client.ErrCompacted):
			p.Compacted = true
			return p, nil
		case !errors.Is(err, client.ErrNotFound):
			return nil, err
		}
		end, err := p.endBefore(ctx, c, key, at)
		if end == nil || err != nil {
			return p, err
		}
		p.Versions = append(p.Versions, *end)
		at = end.Revision - 1
	}
	return p, nil
}

// endBefore finds when a key was deleted last, if it does not exist at a revision. It looks
// through longer and longer times before that.
func (p *keyHistory) endBefore(ctx context.Context, c *client.Client, key string, at int64) (*version, error) {
	ctx, cancel := context.WithTimeout(ctx, pastPatience)
	defer cancel()
	oldest := int64(1)
	for length := int64(10_000); ; length *= 4 {
		from := max(at-length, oldest)
		last, err := lastChange(ctx, c, key, from, at)
		var known *api.Error
		switch {
		case errors.As(err, &known) && known.Kind == api.KindCompacted && known.Compacted > oldest:
			oldest, p.Compacted = known.Compacted, true
		case err != nil && ctx.Err() != nil:
			p.Unknown = true
			return nil, nil
		case err != nil || last != nil || from <= oldest:
			return last, err
		}
	}
}

// lastChange is the last change of a key between two revisions, nil if there is none.
func lastChange(ctx context.Context, c *client.Client, key string, from, to int64) (last *version, err error) {
	for e, err := range c.History(ctx, client.Key(key), from) {
		if err != nil {
			return nil, err
		}
		if e.Position.Revision > to {
			break
		}
		last = &version{KeyValue: client.KeyValue{Key: key}, Revision: e.Position.Revision, Deleted: e.Delete, Expired: e.Expired}
	}
	return last, nil
}

// changeAt is storedChange for nodes that do not know kv.versions.
func changeAt(ctx context.Context, c *client.Client, key string, revision int64) (of version, before *version, err error) {
	if of, err = stateAt(ctx, c, key, revision); err != nil || of.Revision <= 1 {
		return of, nil, err
	}
	previous, err := stateAt(ctx, c, key, of.Revision-1)
	if errors.Is(err, client.ErrCompacted) {
		return of, nil, nil
	}
	return of, &previous, err
}

// stateAt is a key as of a revision.
func stateAt(ctx context.Context, c *client.Client, key string, revision int64) (version, error) {
	kv, err := c.Get(ctx, key, client.AtRevision(revision))
	if errors.Is(err, client.ErrNotFound) {
		return version{KeyValue: client.KeyValue{Key: key}, Revision: revision, Deleted: true}, nil
	}
	return version{KeyValue: kv, Revision: kv.ModRevision}, err
}
