package continuous

import (
	"context"
	"errors"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/backups/segments"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// errBaseOutdated rejects a new base (full backup) because the cluster no longer has the changes after it. The backup then
// continues its old chain, which has no gap.
var errBaseOutdated error = api.Errorf(api.KindUnavailable, "the cluster no longer has the history since the new base: keep it for longer than an upload takes")

// upload is a new base (full backup) that a goroutine saves in the background, while the recorder keeps appending changes to the
// old chain. The upload continues even if an attempt of the recorder fails. Once the base is saved, the recorder reads the
// changes since the base again, for the new chain.
type upload struct {
	writer *segments.Writer
	cancel context.CancelFunc
	// The goroutine sets saved and err, and then closes done.
	done  chan struct{}
	saved backup.Summary
	err   error
}

// startUpload starts saving a new base (full backup) in the background, as of the backup's last revision.
func (r *recorder) startUpload(ctx context.Context, w *segments.Writer) error {
	at := w.Last()
	uploading, cancel := context.WithCancel(ctx)
	draft, err := w.NewBackgroundBase(uploading)
	if err != nil {
		cancel()
		return r.baseEnded(ctx, backup.Summary{}, true, err)
	}
	r.releaseBaseHistory()
	r.release = HoldHistory(ctx, r.cluster, at.Revision)
	u := &upload{writer: w, cancel: cancel, done: make(chan struct{})}
	base := Base{Revision: at.Revision, Progress: r.postponeStall, Create: func() (Draft, error) { return r.dated(uploading, draft, at), nil }}
	go func() {
		defer close(u.done)
		u.saved, u.err = r.save(uploading, base)
	}()
	r.upload, r.baseDue = u, false
	return nil
}

// advanceUpload checks on the base that is being saved in the background. Once that base is saved, each call uses up some of the
// segment numbers that remain for the old chain (see segments.Writer.Pad). It returns errBaseDue if saving the base has failed.
func (r *recorder) advanceUpload(ctx context.Context) error {
	u := r.upload
	select {
	case <-u.done:
	default:
		return nil
	}
	if u.err != nil || u.saved.ClusterUID != r.uid {
		return errBaseDue
	}
	// The old chain gets the journal entries that the base includes, so that every time before the base can be restored.
	r.journal.learnEnd(u.saved.NextEntry)
	if err := r.writePending(ctx); err != nil {
		return err
	}
	return u.writer.Pad()
}

// finishUpload waits until the base in the background is saved, and begins a new chain with it.
func (r *recorder) finishUpload(ctx context.Context) error {
	defer r.dropUpload()
	u := r.upload
	<-u.done
	err := u.err
	if err == nil {
		err = r.checkUID(u.saved.ClusterUID)
	}
	if err == nil && r.lacksHistory(ctx, u.saved) {
		err = errBaseOutdated
	}
	if err == nil {
		err = u.writer.SwitchChain()
	}
	return r.baseEnded(ctx, u.saved, true, err)
}

// lacksHistory reports whether the cluster says that the events or journal entries after a base are gone.
func (r *recorder) lacksHistory(ctx context.Context, base backup.Summary) bool {
	_, err := r.ask(ctx, &kvpb.BackupRequest{Entry: base.NextEntry})
	return errors.Is(err, client.ErrCompacted) || r.holdFrom(ctx, base.Revision)
}

// dropUpload ends the base in the background, if there is one.
func (r *recorder) dropUpload() {
	if u := r.upload; u != nil {
		u.cancel()
		<-u.done
		u.writer.DropBase()
		r.upload = nil
	}
}

// releaseBaseHistory lets the nodes remove the history that was held for the last background base, unless that base is still
// being saved. The new chain needs this history until it has caught up. The position of the recorder's polls for events does not
// protect enough, because journal entries are fetched later than the events around them.
func (r *recorder) releaseBaseHistory() {
	if r.upload == nil && r.release != nil {
		r.release()
		r.release = nil
	}
}
