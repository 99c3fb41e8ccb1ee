package mvcc

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestSerializable(t *testing.T) {
	for text, want := range map[string]bool{
		``: false, // a compare alone wants to know what is
		`success {range {key:"a" serializable:true}}`:                                                               true,
		`success {range {key:"a" serializable:true}} failure {range {key:"a"}}`:                                     false,
		`failure {range {key:"a" serializable:true}} failure {range {key:"b"}}`:                                     false,
		`success {txn {failure {range {key:"a" serializable:true}}}}`:                                               true,
		`success {txn {failure {range {key:"a"}}}} failure {range {key:"a" serializable:true}}`:                     false,
		`success {range {key:"a" serializable:true}} success {txn {compare {key:"a" target:MOD}}}`:                  false,
		`compare {key:"a" target:MOD} success {range {key:"a" range_end:"b" serializable:true revision:3 limit:1}}`: true,
	} {
		if got := Serializable(parse(t, text, &kvpb.TxnRequest{})); got != want {
			t.Errorf("%s: %v", text, got)
		}
	}
}

// BenchmarkApplyTxns decodes and applies transactions that read what they put.
func BenchmarkApplyTxns(b *testing.B) {
	m, err := Open(memstore.New(nil).State(), 0)
	if err != nil {
		b.Fatal(err)
	}
	if _, err := m.Apply([]Entry{{Index: 1, Commands: []*command.Command{foundCommand}}}); err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for n, index := 0, uint64(2); n < b.N; index++ {
		b.StopTimer()
		var data [][]byte
		for ; len(data) < 256 && n < b.N; n++ {
			data = append(data, putAndGet(b, fmt.Sprintf("key/%06d", n%100_000), fmt.Sprintf("id/%019d", n)))
		}
		entry := command.Append(nil, command.Header{}, data)
		b.StartTimer()
		_, commands, err := command.Decode(entry)
		if err != nil {
			b.Fatal(err)
		}
		if _, err := m.Apply([]Entry{{Index: index, Term: 1, Commands: commands}}); err != nil {
			b.Fatal(err)
		}
	}
}

// putAndGet encodes a transaction that puts two keys and reads them.
func putAndGet(t testing.TB, key, id string) []byte {
	txn := &kvpb.TxnRequest{}
	for _, key := range []string{key, key + "/a"} {
		put := &kvpb.PutRequest{Key: []byte(key), Value: make([]byte, 256)}
		txn.Success = append(txn.Success, &kvpb.RequestOp{Request: &kvpb.RequestOp_Put{Put: put}})
	}
	for _, put := range txn.Success {
		get := &kvpb.RangeRequest{Key: put.GetPut().Key}
		txn.Success = append(txn.Success, &kvpb.RequestOp{Request: &kvpb.RequestOp_Range{Range: get}})
	}
	data, err := command.Encode(&command.Command{Op: &command.Command_Txn{Txn: txn}}, id, "")
	if err != nil {
		t.Fatal(err)
	}
	return data
}
