package convert

import (
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
)

// codec is protobuf, but for messages whose parts are encoded already: the
// events that many watches share.
type codec struct{ encoding.CodecV2 }

// NewCodec returns the codec of the gRPC servers.
func NewCodec() encoding.CodecV2 { return codec{encoding.GetCodecV2(proto.Name)} }

// Encoded is a message in parts, which may be shared.
type Encoded [][]byte

// Tracked is an encoded message whose owner wants to know when it has been sent.
type Tracked struct {
	Data []byte
	// Sent is called when gRPC no longer needs Data. It is not called for a message of up to 1 KiB,
	// and not always if the stream is canceled or the connection closes.
	Sent func()
}

// sentHook is a mem.BufferPool to which gRPC only returns a buffer.
type sentHook struct {
	mem.NopBufferPool
	sent func()
}

func (h sentHook) Put(*[]byte) { h.sent() }

func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	if m, ok := v.(*Tracked); ok {
		return mem.BufferSlice{mem.NewBuffer(&m.Data, sentHook{sent: m.Sent})}, nil
	}
	if m, ok := v.(*Encoded); ok {
		parts := make(mem.BufferSlice, len(*m))
		for i, part := range *m {
			parts[i] = mem.SliceBuffer(part)
		}
		return parts, nil
	}
	return c.CodecV2.Marshal(v)
}
