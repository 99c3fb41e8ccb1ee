package badgerstore

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// BenchmarkPuts does what a node does under a load of puts, one an iteration: log
// entries of 100 of them, each of 256 bytes to one of 100,000 keys and with a
// message id, a checkpoint every 200 entries. The log's part and the state's are
// measured apart; what Badger does in the background counts.
func BenchmarkPuts(b *testing.B) {
	for _, part := range []string{"log", "state"} {
		b.Run(part, func(b *testing.B) { benchmarkPuts(b, part == "log") })
	}
}

func benchmarkPuts(b *testing.B, logOnly bool) {
	const commands, keys, checkpointEvery = 100, 100_000, 200
	const kept = 800 // entries of the log, about as many as a node keeps
	s, err := Open(config(b.TempDir(), nil))
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	machine, err := mvcc.Open(s.State(), 1)
	if err != nil {
		b.Fatal(err)
	}
	data, entryOf := putEntries(b, commands)
	index, peak := uint64(1), 0.0
	apply := func(key func(n int) uint64) {
		index++
		data = bytes.Clone(data)
		entryOf(data, index, key)
		if logOnly {
			batch := store.Batch{Entries: []*raftpb.Entry{entry(index, 1, data)}, Hard: &raftpb.HardState{Term: new(uint64(1)), Vote: new(uint64(1)), Commit: new(index)}}
			if index%checkpointEvery == 0 {
				batch.Checkpoint = index - 1
			}
			if err := s.Log().Append(batch); err != nil {
				b.Fatal(err)
			}
			if index%checkpointEvery == 0 && index > kept {
				if err := s.Log().Truncate(index - kept); err != nil {
					b.Fatal(err)
				}
			}
			return
		}
		_, list, err := command.Decode(data)
		if err != nil {
			b.Fatal(err)
		}
		if _, err := machine.Apply([]mvcc.Entry{{Index: index, Term: 1, Commands: list}}); err != nil {
			b.Fatal(err)
		}
		if index%checkpointEvery == 0 {
			if err := s.State().Sync(); err != nil {
				b.Fatal(err)
			}
			peak = max(peak, anonymous(b))
		}
	}
	for from := 0; from < keys; from += commands {
		apply(func(n int) uint64 { return uint64(from + n) })
	}
	rng := rand.New(rand.NewPCG(1, 1))
	runtime.GC()
	before := spent(b)
	b.ReportAllocs()
	b.ResetTimer()
	for done := 0; done < b.N; done += commands {
		apply(func(int) uint64 { return rng.Uint64N(keys) })
	}
	b.StopTimer()
	after := spent(b)
	b.ReportMetric(float64(after.cpu-before.cpu)/float64(b.N)/1000, "cpu-µs/put")
	b.ReportMetric(float64(after.written-before.written)/float64(b.N), "written-B/put")
	b.ReportMetric(peak, "peak-MiB")
}

// putEntries encodes an entry of puts, and returns what gives it other keys and
// message ids.
func putEntries(b *testing.B, commands int) (data []byte, change func(data []byte, index uint64, keyOf func(n int) uint64)) {
	const key, id = "key/................", "id/...................."
	var raw []byte
	for _, c := range []*command.Command{
		{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: []byte(key), Value: bytes.Repeat([]byte("v"), 256)}}},
		{MsgId: id, RequestHash: make([]byte, 16)},
	} {
		var err error
		if raw, err = (proto.MarshalOptions{}).MarshalAppend(raw, c); err != nil {
			b.Fatal(err)
		}
	}
	list := make([][]byte, commands)
	for i := range list {
		list[i] = raw
	}
	keyAt, idAt := bytes.Index(raw, []byte(key)), bytes.Index(raw, []byte(id))
	return command.Append(nil, command.Header{}, list), func(data []byte, index uint64, keyOf func(n int) uint64) {
		for n := range commands {
			c := data[command.HeaderBytes+n*(command.PrefixBytes+len(raw))+command.PrefixBytes:]
			number(c[keyAt+4:keyAt+len(key)], keyOf(n))
			number(c[idAt+3:idAt+len(id)], index*uint64(commands)+uint64(n))
		}
	}
}

// number fills b with the decimal digits of v.
func number(b []byte, v uint64) {
	for i := len(b) - 1; i >= 0; i, v = i-1, v/10 {
		b[i] = byte('0' + v%10)
	}
}

// BenchmarkAppend is the cost of one durable entry of 300 bytes.
func BenchmarkAppend(b *testing.B) {
	s, err := Open(config(b.TempDir(), nil))
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	data := make([]byte, 300)
	i := uint64(2)
	for b.Loop() {
		if err := s.Log().Append(store.Batch{Entries: []*raftpb.Entry{entry(i, 1, data)}}); err != nil {
			b.Fatal(err)
		}
		i++
	}
}
