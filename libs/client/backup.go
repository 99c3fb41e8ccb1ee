package client

import (
	"context"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Backup reads everything that the store holds as of one revision, and calls take with each page. A page is a kvpb.BackupPage
// encoded as protobuf. The next page is fetched while take runs. ask.Revision selects an older revision. ask.Entry instead
// selects an entry of the cluster's journal, which records changes of users, retention rules, buckets and leases. With ask.Batch,
// it selects a batch of entries.
//
// The pages may come from several nodes. The error is ErrCompacted if the revision is compacted meanwhile; start the backup again
// in that case.
func (c *Client) Backup(ctx context.Context, ask *kvpb.BackupRequest, take func(page []byte) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	pages, failed := make(chan []byte), make(chan error, 1)
	go func() {
		defer close(pages)
		failed <- c.backup(ctx, &kvpb.BackupRequest{Revision: ask.GetRevision(), WithoutKeys: ask.GetWithoutKeys(), Entry: ask.GetEntry(), Batch: ask.GetBatch()}, pages)
	}()
	for page := range pages {
		if err := take(page); err != nil {
			return err
		}
	}
	return <-failed
}

// BackupSaved reports that a backup was saved just now, for the nodes' metric
// kvorum_backup_last_success_timestamp_seconds.
func (c *Client) BackupSaved(ctx context.Context) error {
	_, _, err := c.Ask(ctx, api.SubjectBackup, &kvpb.BackupRequest{Saved: true})
	return err
}

// backup asks for one page after the other.
func (c *Client) backup(ctx context.Context, ask *kvpb.BackupRequest, pages chan<- []byte) error {
	for {
		m, err := c.askPage(ctx, api.SubjectBackup, ask, 0)
		if err != nil {
			return err
		}
		if ask.Revision, ask.Next, err = backupNext(m.Data); err != nil {
			return err
		}
		select {
		case pages <- m.Data:
		case <-ctx.Done():
			return ctx.Err()
		}
		if len(ask.Next) == 0 {
			return nil
		}
	}
}

// The numbers of the fields of kvpb.BackupPage that the request for the next page needs.
const (
	backupRevisionField = 1
	backupNextField     = 10
)

// backupNext extracts from an encoded page the fields that the request for the next page needs, without decoding thousands of
// keys.
func backupNext(page []byte) (revision int64, next []byte, err error) {
	for b := page; len(b) > 0; {
		field, kind, n := protowire.ConsumeTag(b)
		size := 0
		if n >= 0 {
			b = b[n:]
			size = protowire.ConsumeFieldValue(field, kind, b)
		}
		if n < 0 || size < 0 {
			return 0, nil, api.Errorf(api.KindInternal, "%s: the reply is not a backup page", api.SubjectBackup)
		}
		switch field {
		case backupRevisionField:
			v, _ := protowire.ConsumeVarint(b)
			revision = int64(v)
		case backupNextField:
			next, _ = protowire.ConsumeBytes(b)
		}
		b = b[size:]
	}
	return revision, next, nil
}
