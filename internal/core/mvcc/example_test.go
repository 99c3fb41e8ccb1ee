package mvcc_test

import (
	"fmt"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func Example() {
	m, err := mvcc.Open(memstore.New(nil).State(), 0)
	if err != nil {
		fmt.Println(err)
		return
	}
	put := &kvpb.PutRequest{Key: []byte("/db/primary"), Value: []byte("10.0.0.6")}
	applied, err := m.Apply([]mvcc.Entry{{Index: 1, Term: 1, Commands: []*command.Command{
		{Op: &command.Command_Put{Put: put}},
	}}})
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("revision", applied.Results[0][0].Revision)

	resp, err := m.Published().Range(&kvpb.RangeRequest{Key: []byte("/db/primary")})
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Printf("%s = %s\n", resp.Kvs[0].Key, resp.Kvs[0].Value)
	// Output:
	// revision 2
	// /db/primary = 10.0.0.6
}

// These are the rows of the put in the package comment.
func Example_rows() {
	m, err := mvcc.Open(printedState{memstore.New(nil).State()}, 0)
	if err != nil {
		fmt.Println(err)
		return
	}
	put := &command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: []byte("a"), Value: []byte("1")}}}
	if _, err := m.Apply([]mvcc.Entry{{Index: 1, Term: 1, Commands: []*command.Command{put}}}); err != nil {
		fmt.Println(err)
	}
	// Output:
	// k [61] at 1024
	// r [000000000000000200000000] at 1024
	// m [] at 2047
	// n [] at 1024
}

// printedState prints the keys of the rows that are written.
type printedState struct{ store.State }

func (s printedState) Write(muts []store.Mutation) error {
	for _, m := range muts {
		fmt.Printf("%c [%x] at %d\n", m.Key[0], m.Key[1:], m.TS)
	}
	return s.State.Write(muts)
}
