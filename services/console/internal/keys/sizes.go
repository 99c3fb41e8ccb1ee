package keys

import (
	"context"

	"github.com/kvorum/kvorum/internal/admin"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// folderSize is the size of a folder's keys and values, in bytes.
type folderSize struct {
	Live, History, Retained uint64
	Partial                 bool // these are lower bounds
}

// measure adds the sizes of the folders to the listing, until ctx ends. The page is useful without them, so an error is only
// recorded in l.Unmeasured.
func (l *listing) measure(ctx context.Context, c *client.Client) {
	var folders []*entry
	for i := range l.Entries {
		if l.Entries[i].Folder {
			folders = append(folders, &l.Entries[i])
		}
	}
	if len(folders) == 0 {
		return
	}
	req := &kvpb.SizesRequest{Prefix: []byte(l.Prefix), Depth: 1, From: []byte(folders[0].Key)}
	for e, err := range admin.ScanSizes(ctx, c, req) {
		name := string(e.GetName())
		for len(folders) > 0 && folders[0].Key <= name {
			if folders[0].Key == name {
				folders[0].Size = &folderSize{uint64(e.GetLiveBytes()), uint64(e.GetHistoryBytes()), uint64(e.GetRetainedBytes()), err != nil}
			}
			folders = folders[1:]
		}
		switch {
		case err != nil && ctx.Err() != nil:
			l.Unmeasured = "Not all folders could be measured in time. The command kvorum du shows their sizes."
		case err != nil:
			l.Unmeasured = "Not all folders could be measured: " + err.Error()
		case len(folders) == 0:
			return
		}
	}
}
