package convert

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/protoparts"
)

// trailerCapacity is large enough that gRPC reports when it has sent the last part of a message: see codec.Marshal.
const trailerCapacity = 2 << 10

// Track encodes a response, and returns how many bytes it has allocated. If shares is set, the result also
// refers to the response's values.
func Track(resp proto.Message) (t *Tracked, allocated int, shares bool, err error) {
	if !isLongRange(resp) {
		data, err := proto.Marshal(resp)
		return &Tracked{Data: data}, len(data), false, err
	}
	var b protoparts.Builder
	t, err = encodeRange(&b, resp.(*pb.RangeResponse))
	return t, b.Allocated, b.Shares, err
}

func isLongRange(resp any) bool {
	r, ok := resp.(*pb.RangeResponse)
	return ok && len(r.GetKvs()) >= protoparts.LongList
}

// encodeRange encodes a response with the field numbers of etcd's rpc.proto and kv.proto.
func encodeRange(b *protoparts.Builder, resp *pb.RangeResponse) (*Tracked, error) {
	header, err := proto.Marshal(&pb.RangeResponse{Header: resp.Header})
	if err != nil {
		return nil, err
	}
	b.AddEncoded(header)
	element := protoparts.KeyValue{ValueField: 5}
	for _, kv := range resp.Kvs {
		before := protoparts.AppendBytes(element.Before[:0], 1, kv.Key)
		before = protoparts.AppendInt(before, 2, kv.CreateRevision)
		before = protoparts.AppendInt(before, 3, kv.ModRevision)
		element.Before = protoparts.AppendInt(before, 4, kv.Version)
		element.Value = kv.Value
		element.After = protoparts.AppendInt(element.After[:0], 6, kv.Lease)
		b.Add(2, &element)
	}
	trailer := protoparts.AppendBool(make([]byte, 0, trailerCapacity), 3, resp.More)
	trailer = protoparts.AppendInt(trailer, 4, resp.Count)
	return &Tracked{Head: b.Parts(), Data: trailer}, nil
}
