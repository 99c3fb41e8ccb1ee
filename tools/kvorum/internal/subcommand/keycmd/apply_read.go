package keycmd

import (
	"context"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

// A range is listed if it has at most listedKeys keys, and listedPerKey for each key that is needed from it. Otherwise it is
// divided, which takes further requests.
const (
	listedKeys   = 4096
	listedPerKey = 4
)

// readExisting reads, at one revision, the keys of a prefix that a plan without Prune depends on: those with the given names, and for
// keysWithoutFiles those above and below them. The result may have further keys.
func readExisting(ctx context.Context, c *client.Client, prefix string, names []string) (keyset.Set, error) {
	ctx = client.OneStore(ctx)
	all, err := c.Range(ctx, client.Prefix(prefix), client.CountOnly())
	if err != nil {
		return nil, err
	}
	tooLong := slices.ContainsFunc(names, func(name string) bool { return len(prefix+name) >= api.MaxKeyBytes }) // for the end of a range
	if tooLong || worthListing(all.Count, len(names)) {
		return keyset.Read(ctx, c, []string{prefix})
	}
	r := existingReader{c: c, revision: all.Revision, ends: map[string]string{}}
	for _, name := range names {
		r.ends[prefix+name] = prefix + name + "0" // the byte after the slash
		for parent := range keyfile.ParentDirs(name) {
			r.ends[prefix+parent] = max(r.ends[prefix+parent], prefix+parent+"\x00")
		}
	}
	if err := r.read(ctx, slices.Sorted(maps.Keys(r.ends))); err != nil {
		return nil, err
	}
	return keyset.New(r.revision, r.found), nil
}

func worthListing(count int64, needed int) bool {
	return count <= int64(listedKeys+listedPerKey*needed)
}

type existingReader struct {
	c        *client.Client
	revision int64
	ends     map[string]string // of the needed ranges, by their starts
	found    []client.KeyValue
}

// read lists the ranges with the given starts, which are sorted. It lists them as one range if few other keys are between them.
func (r *existingReader) read(ctx context.Context, starts []string) error {
	if len(starts) == 0 {
		return nil
	}
	end := ""
	for _, start := range starts {
		end = max(end, r.ends[start])
	}
	span := client.Interval(starts[0], end)
	if len(starts) > 1 {
		between, err := r.c.Range(ctx, span, client.CountOnly(), client.AtRevision(r.revision))
		if err != nil {
			return err
		}
		if !worthListing(between.Count, len(starts)) {
			if err := r.read(ctx, starts[:len(starts)/2]); err != nil {
				return err
			}
			return r.read(ctx, starts[len(starts)/2:])
		}
	}
	for kv, err := range r.c.List(ctx, span, client.AtRevision(r.revision)) {
		if err != nil {
			return err
		}
		r.found = append(r.found, kv)
	}
	return nil
}
