package etcd

import (
	"context"
	"slices"
	"strings"
	"time"

	epb "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// call under way.
type background struct {
	line   string
	answer chan result // one
}

type result struct {
	resp proto.Message
	err  error
}

// start starts a call that has to wait, and returns once it has its place in the
// queue, which is a revision.
func (r *run) start(line, args string) {
	name, args, _ := strings.Cut(args, " ")
	method, req := parse(line, name, args)
	before := r.present()
	b := background{line, make(chan result, 1)}
	r.waiting = append(r.waiting, b)
	go func() {
		ctx, cancel := context.WithTimeout(r.ctx, patience)
		defer cancel()
		resp, err := r.exchange(ctx, method, req)
		b.answer <- result{resp, err}
	}()
	until(func() bool { return r.present() > before || len(b.answer) > 0 })
}

// join notes the answer that comes first of those that are due.
func (r *run) join(line, _ string) {
	if len(r.waiting) == 0 {
		panic(flawf("%s: nothing was started", line))
	}
	first := 0
	until(func() bool {
		first = slices.IndexFunc(r.waiting, func(b background) bool { return len(b.answer) > 0 })
		return first >= 0
	})
	if first < 0 {
		r.record(line, nothing)
		return
	}
	b := r.waiting[first]
	r.waiting = slices.Delete(r.waiting, first, first+1)
	a := <-b.answer
	r.record(line+": "+b.line, r.text(r.ctx, a.resp, a.err))
}

// until waits for ok, as long as a case waits for anything.
func until(ok func() bool) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	wait.Until(ctx, ok)
}

// observe follows an election.
func (r *run) observe(line, args string) {
	req := new(epb.LeaderRequest)
	unmarshal(line, args, req)
	seen.call(methods["Observe"])
	stream, err := epb.NewElectionClient(r.conn).Observe(r.ctx, req)
	if err != nil {
		panic(flawf("%s: %w", line, err))
	}
	r.observes = make(chan proto.Message, unread)
	go func() {
		defer close(r.observes)
		for {
			resp, err := stream.Recv()
			if err != nil {
				return
			}
			r.observes <- resp
		}
	}()
}

// observed notes the next leader that was told of.
func (r *run) observed(line, _ string) {
	select {
	case resp := <-r.observes:
		if resp == nil {
			r.record(line, "the stream ends")
			return
		}
		r.record(line, r.normal.message(resp.ProtoReflect()))
	case <-time.After(patience):
		r.record(line, nothing)
	}
}
