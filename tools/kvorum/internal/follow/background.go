package follow

import (
	"context"
	"errors"

	"github.com/kvorum/kvorum/internal/backups/segments"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/backup"
	"github.com/kvorum/kvorum/libs/client"
)

// errBaseOutdated rejects a base whose chain could not be continued. The old chain has no gap, and goes on.
var errBaseOutdated error = api.Errorf(api.KindUnavailable, "the cluster no longer has the history since the new base: keep it for longer than an upload takes")

// upload is a base that a goroutine saves in the background, while the recorder continues the old chain. It survives failed
// attempts of the recorder. Once it is saved, the recorder reads the changes since the base again, for the new chain.
type upload struct {
	writer *segments.Writer
	cancel context.CancelFunc
	// The goroutine sets saved and err, and then closes done.
	done  chan struct{}
	saved backup.Summary
	err   error
}

// startUpload starts a base as of the backup's last revision.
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

// advanceUpload checks on the background base. Once that is saved, each call uses up some of the old chain's spare segment
// numbers (see segments.Writer.Pad). It returns errBaseDue if the base has failed.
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
	r.journal.learnEnd(u.saved.NextEntry) // so that every time before the base can be restored
	if err := r.writePending(ctx); err != nil {
		return err
	}
	return u.writer.Pad()
}

// finishUpload waits for the base, and begins its chain.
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

// releaseBaseHistory lets the nodes remove the history since the last base in the background, unless that
// is still being saved. The new chain needs it until it has caught up: the feed's own position is not
// enough, because journal entries are fetched after the events around them.
func (r *recorder) releaseBaseHistory() {
	if r.upload == nil && r.release != nil {
		r.release()
		r.release = nil
	}
}
