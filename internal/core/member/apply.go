package member

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// ApplyEntriesMax is where a run of tasks that are applied as one write ends.
const ApplyEntriesMax = 1024

// Audience is told what Apply did, on the goroutine that calls it.
type Audience interface {
	// Applied goes to Member.Step.
	Applied(Applied)
	// Answer tells what became of a proposal. A large result may come before its entry is published.
	Answer(tag any, res mvcc.Result)
	// Published comes with the events since the last one, after all answers.
	Published(p *mvcc.Published, events []*kvpb.Event)
}

// resultCache is an Audience that keeps results which the state machine omits for repeated commands.
type resultCache interface {
	Remember([]mvcc.Entry, [][]mvcc.Result)
	Complete(*command.Command, *mvcc.Result)
}

// ApplyItem is one piece of work on the state machine: committed entries, or
// something to be done between two of them. What is to be done is done in the
// order in which the items came:
//
//	if tasks := Run(items, ApplyEntriesMax); len(tasks) == 0 {
//		items[0].Call()
//	} else {
//		bytes, err := Apply(machine, tasks, audience)   // an error ends the node
//	}
type ApplyItem struct {
	Task *replica.ApplyTask
	Call func()
}

// Run takes as many tasks as are applied together: no more once they have
// entriesMax entries, and none where a call comes first.
func Run(items []ApplyItem, entriesMax int) (tasks []*replica.ApplyTask) {
	for entries := 0; len(tasks) < len(items) && entries < entriesMax; {
		t := items[len(tasks)].Task
		if t == nil {
			break
		}
		tasks = append(tasks, t)
		entries += len(t.Entries)
	}
	return tasks
}

// Apply brings consecutive tasks into the state and tells about it, batch by batch: see mvcc.Machine.ApplyBatch.
// The time of leases is on its way before a client can speak of its new lease.
// It returns how many bytes of log were applied. After an error the machine is unusable.
func Apply(machine *mvcc.Machine, tasks []*replica.ApplyTask, to Audience) (bytes int, err error) {
	var committed []replica.Committed
	if len(tasks) == 1 {
		committed = tasks[0].Entries
	} else {
		for _, t := range tasks {
			committed = append(committed, t.Entries...)
		}
	}
	entries := make([]mvcc.Entry, len(committed))
	for i, c := range committed {
		if entries[i], err = Decode(c.Entry); err != nil {
			return 0, fmt.Errorf("applying the log: %w", err)
		}
		bytes += len(c.Entry.GetData())
	}
	open := progress{tasks: tasks}
	for len(entries) > 0 {
		applied, err := machine.ApplyBatch(entries, func(i, n int, res mvcc.Result) {
			answerEarly(to, &committed[i], entries[i].Commands[n], n, res)
		})
		if err != nil {
			return 0, fmt.Errorf("applying the log: %w", err)
		}
		n, p := len(applied.Results), machine.Published()
		to.Applied(Applied{
			Tasks: open.advance(applied.Results), Timers: applied.Timers, Roster: p.Roster, time: recordedTime(p), ended: endedIn(committed[:n], applied.Results),
			elapsed: p.ElapsedMillis, compacted: p.Compacted, renewed: applied.Renewed, recorded: renewalsIn(committed[:n], applied.Results),
		})
		answer(to, committed[:n], entries[:n], applied.Results)
		to.Published(p, applied.Events)
		committed, entries = committed[n:], entries[n:]
	}
	return bytes, nil
}

// answer gives the clients' proposals their results, unless answerEarly has done that.
func answer(to Audience, committed []replica.Committed, entries []mvcc.Entry, results [][]mvcc.Result) {
	cache, caches := to.(resultCache)
	if caches {
		cache.Remember(entries, results)
	}
	var res mvcc.Result // a copy, so that completed results do not add up in memory
	load := func(i, n int) (unanswered bool) {
		if res = results[i][n]; caches {
			cache.Complete(entries[i].Commands[n], &res)
		}
		return !res.Released()
	}
	for i, c := range committed {
		for _, rp := range c.Repeats { // first, because answering may change a response
			if load(i, rp.Of) {
				to.Answer(rp.Tag, repeated(res))
			}
		}
		for n, p := range c.Proposals {
			if !internal(p.Tag) && load(i, n) {
				to.Answer(p.Tag, res)
			}
		}
	}
}

// answerEarly is answer for command n of an entry that is not published yet. Its result is too large to keep until then.
func answerEarly(to Audience, c *replica.Committed, cmd *command.Command, n int, res mvcc.Result) {
	if cache, caches := to.(resultCache); caches {
		cache.Remember([]mvcc.Entry{{Commands: []*command.Command{cmd}}}, [][]mvcc.Result{{res}})
	}
	for _, rp := range c.Repeats {
		if rp.Of == n {
			to.Answer(rp.Tag, repeated(res))
		}
	}
	if n < len(c.Proposals) {
		to.Answer(c.Proposals[n].Tag, res)
	}
}

// repeated returns a copy of a result for a repeat of its command.
func repeated(res mvcc.Result) mvcc.Result {
	res.Response, res.Duplicate = proto.Clone(res.Response), true
	return res
}

// recordedTime is the state's time. That of a restored backup does not count: it may be years old.
func recordedTime(p *mvcc.Published) int64 {
	if p.TimedSince == 0 {
		return 0
	}
	return p.Time
}

// progress has the tasks that are not completely applied.
type progress struct {
	tasks   []*replica.ApplyTask
	applied int // the number of applied entries of tasks[0]
}

// advance takes the results of the next entries, and returns the tasks that they complete. It has raft hear of the changes of
// members that the state machine accepted, and of no others.
func (p *progress) advance(results [][]mvcc.Result) (done []*replica.ApplyTask) {
	n := 0
	for _, of := range results {
		t := p.tasks[n]
		if _, change, err := replica.Payload(t.Entries[p.applied].Entry); err == nil && change != nil && of[0].Err == nil {
			t.Changes = append(t.Changes, change)
		}
		if p.applied++; p.applied == len(t.Entries) {
			n, p.applied = n+1, 0
		}
	}
	done, p.tasks = p.tasks[:n], p.tasks[n:]
	return done
}

// endedIn are the member's own expiries among what was proposed.
func endedIn(committed []replica.Committed, results [][]mvcc.Result) (ended []*expiry) {
	for i, c := range committed {
		for n, p := range c.Proposals {
			if x, own := p.Tag.(*expiry); own {
				x.refusal = results[i][n].Err
				ended = append(ended, x)
			}
		}
	}
	return ended
}

// Decode reads an entry.
func Decode(e *raftpb.Entry) (mvcc.Entry, error) {
	out := mvcc.Entry{Index: e.GetIndex(), Term: e.GetTerm()}
	data, _, err := replica.Payload(e)
	if err != nil || len(data) == 0 {
		return out, err
	}
	h, commands, err := command.Decode(data)
	if err != nil {
		return out, fmt.Errorf("entry %d: %w", e.GetIndex(), err)
	}
	out.Time, out.Commands = h.Time, commands
	return out, nil
}
