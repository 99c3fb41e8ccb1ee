package continuous

import (
	"context"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Cluster has the methods of *client.Client that a continuous backup uses.
type Cluster interface {
	feed.Conn
	Call(ctx context.Context, subject string, req, resp proto.Message) error
	Backup(ctx context.Context, ask *kvpb.BackupRequest, take func(page []byte) error) error
	BackupSaved(ctx context.Context) error
	Conn() *nats.Conn
}

// recorder is the state of a running continuous backup. The goroutine that calls Run owns it.
//
// The recorder does not store where the backup ends: only dest.Last() says that. So an attempt that fails drops what it has not
// written, and the next attempt continues from dest.Last().
type recorder struct {
	Options
	cluster Cluster
	// feed is the connection for polling the cluster's events, under a name that identifies this reader. For a limited time, the
	// nodes keep the events after the position of the reader's last poll, even if they are compacted.
	feed   feed.Conn
	path   string // the location of dest, as the user has given it
	dest   destination
	save   SaveFunc
	stderr io.Writer
	log    *slog.Logger
	health *health

	// uid is the cluster's UID, which every reply must have.
	uid string
	// identifiedAt is the cluster's revision at the start of the current attempt. If this attempt writes a base (full backup) as
	// of the newest revision, that revision is at least identifiedAt.
	identifiedAt int64

	// gap is set while the backup cannot be continued without missing revisions. The next attempt
	// then writes a base of the newest revision.
	gap bool
	// baseDue is set when the next attempt is to write a base of the backup's last revision.
	baseDue bool
	// baseAfter is set after the upload of a base has failed. Until that time, BaseEvery does not make another base due.
	baseAfter time.Time
	// upload is the base in the background, or nil.
	upload *upload
	// release lets the nodes remove the history that was held for the last background base. It is nil if none is held.
	release func()
	// needs says which history the nodes must keep. It is shared with the goroutine of holdWhileBlocked.
	needs atomic.Pointer[need]

	// pending has the events, and journal the journal entries, that have arrived and are not written yet.
	pending pendingEvents
	journal pendingEntries
	// heardAt, term and authRevision are the arrival time, the Raft term and the revision of the
	// users and roles of the feed's last page.
	heardAt      time.Time
	term         uint64
	authRevision uint64

	// metadataAt is when the metadata was last written.
	metadataAt time.Time

	// postponeStall restarts the stall timeout. Any goroutine may call it.
	postponeStall func()
	// progress restarts the stall timeout, and sets advancedAt.
	progress   func()
	advancedAt time.Time
	// failure is the last retryable error since the backup was last up to date, or nil.
	failure error
	// unreached and unreported hold positions of the cluster that the backup has yet to reach. unreached holds a position until
	// dest.Last() has reached it. If a report to the cluster is due then, the position moves to unreported until dest.Saved() has
	// reached it too. Each field is zero while it holds no position. A newer position never replaces a waiting one, because a
	// busy backup might then never reach any.
	unreached, unreported confirmation
	// reportedAt is when the cluster was last told that the backup is good.
	reportedAt time.Time
	// warnedAt is when a stall was last logged.
	warnedAt time.Time
}

// ask sends a backup request, and returns all pages of the answer merged into one. It fails if
// the answer is from another cluster.
func (r *recorder) ask(ctx context.Context, request *kvpb.BackupRequest) (*kvpb.BackupPage, error) {
	answer, err := r.askAnyCluster(ctx, request)
	if err != nil {
		return nil, err
	}
	return answer, r.checkUID(answer.ClusterUid)
}

// askAnyCluster is like ask, but does not check the cluster's UID.
func (r *recorder) askAnyCluster(ctx context.Context, request *kvpb.BackupRequest) (*kvpb.BackupPage, error) {
	all := &kvpb.BackupPage{}
	err := r.cluster.Backup(ctx, request, func(page []byte) error {
		return proto.UnmarshalOptions{Merge: true}.Unmarshal(page, all)
	})
	if all.Auth != nil {
		all.Auth.Continues = false // the merged pages are the whole list
	}
	return all, err
}
