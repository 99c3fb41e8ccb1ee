package server

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/roster"
)

// changeBucket proposes a command about a bucket. Older nodes would stop at such a command.
func changeBucket(r *request) {
	if err := roster.Require(r.server.Raft.State().Roster, roster.Version3, "a bucket"); err != nil {
		r.Fail(err)
		return
	}
	if r.Parsed.Command.GetBucketSet().GetSettings().GetMaxBytes() != 0 {
		writeIf((*mvcc.Published).RequireQuotas)(r)
		return
	}
	if ask, ok := r.Parsed.Ask.(*kvpb.BucketWriteRequest); ok && ask.Operation != kvpb.BucketWriteRequest_PUT {
		if _, full := r.server.Maintenance.Space.Admit(anyPut, 0, func() bool { return false }); full != nil {
			r.keepPlace()
			r.server.Raft.Read(deleteWhileFull{r, ask.Key, full}, r.deadline)
			return
		}
	}
	write(r)
}

var anyPut = &command.Command{Op: &command.Command_Put{}}

// deleteWhileFull is a bucket's delete or purge while there is no space. It is refused if the key
// has no entry, because its marker would only add to the store.
type deleteWhileFull struct {
	*request
	key  []byte
	full error
}

// Run implements raftnode.Reader.
func (d deleteWhileFull) Run(p *mvcc.Published) {
	var last *kvpb.BucketGetResponse
	err := d.Permitted(p)
	if err == nil {
		last, err = p.BucketGet(auth.System, &kvpb.BucketGetRequest{Bucket: string(api.BucketOf(d.key)), Key: d.key})
	}
	switch {
	case err != nil:
		d.Fail(elsewhere(err))
	case last.Entry == nil:
		d.Fail(d.full)
	default:
		write(d.request)
	}
}
