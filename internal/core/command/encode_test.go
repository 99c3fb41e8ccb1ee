package command_test

import (
	"encoding/hex"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// The hash of a request is in the state of clusters, where a repetition that
// another version of this program encodes is compared with it.
func TestEncodedBytesStay(t *testing.T) {
	rev := int64(7)
	for _, of := range []struct {
		command *command.Command
		id      string
		want    string
	}{
		{&command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: []byte("/a"), Value: []byte("1")}}}, "", "0a070a022f61120131"},
		{&command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: []byte("/a"), Value: []byte("1")}}}, "id", "0a070a022f611201315a0269646a1075d5eddc3656c0c2e072bcdcebfdfb12"},
		{&command.Command{IfRevision: &rev, Op: &command.Command_DeleteRange{DeleteRange: &kvpb.DeleteRangeRequest{Key: []byte("/a"), PrevKv: true}}}, "other", "500712060a022f6118015a056f746865726a10e0015de7db87d6cc4a54a974f4fe74d4"},
	} {
		data, err := command.Encode(of.command, of.id, "")
		if got := hex.EncodeToString(data); err != nil || got != of.want {
			t.Errorf("%v: %s %v, want %s", of.command, got, err, of.want)
		}
		_, decoded, err := command.Decode(command.Append(nil, command.Header{Count: 1}, [][]byte{data}))
		if err != nil || !proto.Equal(decoded[0], of.command) {
			t.Errorf("%v is in the log as %v: %v", of.command, decoded, err)
		}
	}
}
