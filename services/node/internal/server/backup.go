package server

import (
	"cmp"
	"time"

	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/internal/raftnode"
	"github.com/kvorum/kvorum/services/node/wire"
)

// These are the approximate sizes of a backup's page. A page in JSON can be several times as large as in protobuf.
const (
	backupPageBytes     = api.MaxAnswerBytes
	backupPageBytesJSON = 1 << 20
)

// backup answers with one page of a backup, or records the client's report that a backup is saved. Pages are always built by the
// workers for expensive reads.
func backup(r *request) {
	ask := r.Parsed.Ask.(*kvpb.BackupRequest)
	if ask.Saved {
		whenPermitted(r, func() { backupSaved(r) })
		return
	}
	q, err := mvcc.NewBackupQuery(ask)
	if err != nil {
		r.Fail(err)
		return
	}
	rd := &readRequest{request: r}
	rd.serve = func(r *request, p *mvcc.Published) (wire.Answer, error) {
		if !rd.expensive {
			return wire.Answer{}, raftnode.ErrExpensive
		}
		size := backupPageBytes
		if r.Parsed.JSON() {
			size = backupPageBytesJSON
		}
		// A page ends only after the value with which it reaches the requested size, so the page may not fit into a reply. In
		// that case, it is built again with half the size.
		for size = min(size, r.Parsed.BodyBytesMax(nil)/4*3); ; size /= 2 {
			var a wire.Answer
			page, err := r.server.backups.Page(p, ask, r.server.Data.ClusterID, size)
			if err == nil {
				a, err = r.Parsed.Encoded(page, &kvpb.BackupPage{}, p.Revision)
			}
			switch {
			case err == nil && r.Parsed.Fits(a), err != nil && api.KindOf(err) != api.KindTooLarge:
				return a, err
			case err == nil && !r.Parsed.JSON() && r.Parsed.FitsLarge(a): // the page ends with a large value
				return a, nil
			case size <= 1:
				return a, cmp.Or(err, r.Parsed.ErrTooLarge(a))
			}
			// The page is discarded, so release the memory that was charged for it.
			r.server.gathered.Add(r.Sender(), -rd.gathered)
			rd.gathered = 0
		}
	}
	if q.Newest() {
		r.server.Raft.Read(rd, r.deadline)
		return
	}
	index, revision := q.Awaits()
	// The client chose the index and revision to wait for, so a long wait must not make this node count as lagging. Setting Since
	// to the deadline, which is in the future, prevents that.
	awaited := member.Awaited{Since: r.deadline, Index: index, Revision: revision, Reads: []replica.Read{{Deadline: r.deadline, Tag: rd}}}
	go func() {
		r.server.backups.Pause(&r.server.Data.Budget, r.server.Raft.State().Revision, r.Left())
		r.server.Raft.Await(awaited)
	}()
}

// backupSaved records a client's report of a completed backup.
func backupSaved(r *request) {
	r.server.lastBackup.Store(time.Now().Unix())
	p := r.server.Raft.State()
	r.answer(&kvpb.BackupPage{Revision: p.Revision, ClusterId: r.server.Data.ClusterID, ClusterUid: p.Roster.GetUid()}, p.Revision, nil)
}

// LastBackup returns the Unix time at which a client last reported a saved backup to this node, or 0 if none has.
func (s *Server) LastBackup() int64 { return s.lastBackup.Load() }
