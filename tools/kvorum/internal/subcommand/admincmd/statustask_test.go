package admincmd

import (
	"testing"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestTaskLine(t *testing.T) {
	for want, task := range map[string]*kvpb.Task{
		"a is sending a snapshot to b: 1.0 GiB of about 4.0 GiB (25%)": {Kind: "send_snapshot", Peer: "b", DoneBytes: 1 << 30, TotalBytes: 4 << 30},
		"a is receiving a snapshot from b: 1.0 MiB":                    {Kind: "receive_snapshot", Peer: "b", DoneBytes: 1 << 20},
		"a is defragmenting: 1.0 MiB of about 1.0 MiB (99%)":           {Kind: "defragment", DoneBytes: 1 << 20, TotalBytes: 1 << 20},
		"a is running later_kind: 0 B":                                 {Kind: "later_kind"},
	} {
		if got := taskLine("a", task); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
