package convert

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"

	"github.com/kvorum/kvorum/internal/protocol/protoparts"
)

// codec is protobuf, but for messages whose parts are encoded already: the
// events that many watches share. It also encodes long ranges itself.
type codec struct{ encoding.CodecV2 }

// NewCodec returns the codec of the gRPC servers.
func NewCodec() encoding.CodecV2 { return codec{encoding.GetCodecV2(proto.Name)} }

// Encoded is an encoded message, split into parts that other messages may share.
type Encoded [][]byte

// Tracked is an encoded message whose owner wants to know when it has been sent.
type Tracked struct {
	Head Encoded // the parts before Data, if any
	Data []byte
	// Sent is called when gRPC no longer needs the message. It is not always called if the stream is
	// canceled or the connection closes.
	Sent func()
}

// sentHook is a mem.BufferPool that calls sent when gRPC returns a buffer to it.
type sentHook struct {
	mem.NopBufferPool
	sent func()
}

func (h sentHook) Put(*[]byte) { h.sent() }

func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	switch m := v.(type) {
	case *Tracked:
		for mem.IsBelowBufferPoolingThreshold(cap(m.Data)) { // gRPC does not return small buffers to their pool
			m.Data = append(make([]byte, 0, 2*cap(m.Data)+1), m.Data...)
		}
		return append(m.Head.buffers(), mem.NewBuffer(&m.Data, sentHook{sent: m.Sent})), nil
	case *Encoded:
		return m.buffers(), nil
	}
	if isLongRange(v) {
		encoded, err := encodeRange(new(protoparts.Builder), v.(*pb.RangeResponse))
		if err != nil {
			return nil, err
		}
		return append(encoded.Head, encoded.Data).buffers(), nil
	}
	return c.CodecV2.Marshal(v)
}

func (e Encoded) buffers() mem.BufferSlice {
	parts := make(mem.BufferSlice, len(e))
	for i, part := range e {
		parts[i] = mem.SliceBuffer(part)
	}
	return parts
}
