package command_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func put(key string) []byte {
	b, err := proto.Marshal(&command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: []byte(key)}}})
	if err != nil {
		panic(err)
	}
	return b
}

func TestRoundTrip(t *testing.T) {
	h := command.Header{Origin: 7, Sequence: 1 << 63, Time: -5, Count: 2}
	entry := command.Append([]byte("before"), h, [][]byte{put("/a"), put("/b")})[len("before"):]
	got, commands, err := command.Decode(entry)
	if err != nil || got != h || len(commands) != 2 || string(commands[1].GetPut().GetKey()) != "/b" {
		t.Fatalf("%+v %v %v", got, commands, err)
	}
}

// What this program cannot understand in full is refused: applied in part it
// would make another state than elsewhere.
func TestMalformed(t *testing.T) {
	good := command.Append(nil, command.Header{Count: 1}, [][]byte{put("/a")})
	newer := append(put("/a"), protowire.AppendVarint(protowire.AppendTag(nil, 99, protowire.VarintType), 1)...)
	inside := append([]byte{0x0a, 6, 0x0a, 1, 'a'}, newer[len(newer)-3:]...) // a put with the same field
	inTxn := append([]byte{0x1a, 10, 0x12, 8, 0x12}, inside[1:]...)          // a transaction with that put
	for says, entry := range map[string][]byte{
		"has fields":          command.Append(nil, command.Header{}, [][]byte{inside}),
		"it has fields":       command.Append(nil, command.Header{}, [][]byte{inTxn}),
		"bytes":               good[:command.HeaderBytes-1],
		"version 2":           append([]byte{2}, good[1:]...),
		"is truncated":        good[:len(good)-1],
		"after the last":      append(bytes.Clone(good), 0),
		"command 0":           command.Append(nil, command.Header{}, [][]byte{[]byte("\xff")}),
		"does not support":    command.Append(nil, command.Header{}, [][]byte{newer}),
		"command 0 of 1 is t": good[:command.HeaderBytes+2],
	} {
		if _, _, err := command.Decode(entry); !errors.Is(err, command.ErrMalformed) || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v", says, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(command.Append(nil, command.Header{Origin: 1, Count: 2}, [][]byte{put("/a"), put("/b")}))
	f.Add([]byte{command.Version})
	f.Fuzz(func(t *testing.T, b []byte) {
		h, commands, err := command.Decode(b)
		if err != nil {
			return
		}
		if len(commands) != h.Count {
			t.Fatalf("%d commands, the header says %d", len(commands), h.Count)
		}
	})
}

// FuzzCommand: what is decoded without protobuf is what protobuf would make of it.
func FuzzCommand(f *testing.F) {
	ids, err := proto.Marshal(&command.Command{MsgId: "id", RequestHash: []byte("hash")})
	if err != nil {
		f.Fatal(err)
	}
	commands := []*command.Command{{Op: &command.Command_Txn{Txn: aTxn}}, {Op: &command.Command_Txn{Txn: &kvpb.TxnRequest{}}}}
	for _, r := range []*kvpb.PutRequest{{Key: []byte("/a"), Value: []byte("1")}, {Key: []byte("/a")}, {Value: []byte("1")}, {Key: []byte("/a"), Lease: 7}} {
		commands = append(commands, &command.Command{Op: &command.Command_Put{Put: r}})
	}
	for _, c := range commands {
		b, err := proto.Marshal(c)
		if err != nil {
			f.Fatal(err)
		}
		for _, rest := range [][]byte{nil, ids, append(ids, b...), append(ids, ids...), {0x50, 3}, {0x5a, 1, 0xff}} {
			f.Add(slices.Concat(b, rest))
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		_, commands, err := command.Decode(command.Append(nil, command.Header{}, [][]byte{b}))
		var want command.Command
		if refused := proto.Unmarshal(b, &want) != nil || kvpb.HasUnknown(&want); refused != (err != nil) {
			t.Fatalf("%v, refused by protobuf: %v", err, refused)
		}
		if err == nil && !proto.Equal(commands[0], &want) {
			t.Fatalf("%v, want %v", commands[0], &want)
		}
	})
}

var aTxn = &kvpb.TxnRequest{
	Compare: []*kvpb.Compare{{Target: kvpb.Compare_MOD, Key: []byte("/a"), Number: 3}},
	Success: []*kvpb.RequestOp{{Request: &kvpb.RequestOp_Put{Put: &kvpb.PutRequest{Key: []byte("/a"), Value: []byte("1")}}}},
	Failure: []*kvpb.RequestOp{{Request: &kvpb.RequestOp_Range{Range: &kvpb.RangeRequest{Key: []byte("/a")}}}},
}

// A put as nodes encode it takes two pieces of memory, beside the list of commands, and a
// transaction two for each of its parts.
func TestDecodeIsCheap(t *testing.T) {
	for _, c := range []struct {
		command *command.Command
		pieces  float64
	}{
		{&command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: []byte("/a"), Value: []byte("1")}}}, 3},
		{&command.Command{Op: &command.Command_Txn{Txn: aTxn}}, 10},
	} {
		data, err := command.Encode(c.command, "id of more than a few bytes, as clients have", "")
		if err != nil {
			t.Fatal(err)
		}
		entry := command.Append(nil, command.Header{}, [][]byte{data})
		if n := testing.AllocsPerRun(100, func() { command.Decode(entry) }); n > c.pieces {
			t.Errorf("%v takes %v pieces of memory", c.command, n)
		}
	}
}

func Example() {
	entry := command.Append(nil, command.Header{Origin: 1, Sequence: 9}, [][]byte{put("/a")})
	h, commands, err := command.Decode(entry)
	fmt.Println(h.Sequence, len(commands), err)
	// Output: 9 1 <nil>
}
