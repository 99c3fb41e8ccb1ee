package replica_test

import (
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestRenewalPassesAStalledApplier(t *testing.T) {
	for next, want := range map[string]int{
		`put { key: "k" }`:             1,
		`lease_revoke { id: 8 }`:       1,
		`expire { keys { key: "k" } }`: 1,
		`lease_revoke { id: 7 }`:       0,
		`lease_grant { id: 7 }`:        0,
		`expire { lease: 7 }`:          0,
		`auth {}`:                      0,
	} {
		c := healthy(t, 3)
		leader := c.leader()
		leader.applyLater = func(*replica.ApplyTask) {}
		for _, text := range []string{`delete_range { key: "a" range_end: "z" }`, next} {
			var cmd command.Command
			must.OK(t, prototext.Unmarshal([]byte(text), &cmd))
			data, err := proto.Marshal(&cmd)
			must.OK(t, err)
			leader.replica.Propose(replica.Proposal{Command: data, Deadline: c.now + 10*ms, Tag: text})
			for _, hung := range []bool{cmd.GetPut() != nil, false} { // the put commits after its deadline
				for _, n := range c.nodes {
					n.hung = hung
				}
				c.run(100 * ms)
			}
		}
		before := c.reads
		leader.read() // an ordinary read waits
		leader.replica.Read(replica.Read{Deadline: c.now + 1000*ms, Term: leader.role.Term, Tag: c.highest, Renewal: &replica.Renewal{Leases: []int64{6, 7}}})
		c.run(100 * ms)
		if c.reads-before != want {
			t.Errorf("behind %s, %d reads were answered, want %d", next, c.reads-before, want)
		}
	}
}
