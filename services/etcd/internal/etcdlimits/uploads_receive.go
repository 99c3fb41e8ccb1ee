package etcdlimits

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/libs/shared/fair"
)

// uploadStream has the undocumented methods of grpc-go's transport stream that this package needs. The documented API cannot tell the
// size of a message without receiving all of it. VerifyUploads checks that these methods work.
type uploadStream interface {
	Method() string
	RecvCompress() string
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
}

// uploadCall is a unary call in progress.
type uploadCall struct {
	limit   *Uploads
	stream  uploadStream
	turn    *fair.Upload // the upload slot; nil for a small request
	header  [5]byte      // a flag for compression, and the size
	arrived time.Time    // zero until a large request has been read
}

// end releases the call's upload slot, if it has one.
func (c *uploadCall) end(succeeded bool) {
	if !c.arrived.IsZero() {
		c.limit.cutoff.observe(time.Since(c.arrived), succeeded)
	}
	c.turn.End()
}

// receive reads and decodes the request. Its errors have the codes that grpc-go would give them.
func (c *uploadCall) receive(ctx context.Context, request any) error {
	if err := c.stream.ReadMessageHeader(c.header[:]); err != nil {
		return readError(err)
	}
	announced := binary.BigEndian.Uint32(c.header[1:])
	if int64(announced) > int64(c.limit.MessageBytesMax) {
		return status.Errorf(codes.ResourceExhausted, "grpc: received message larger than max (%d vs. %d)", announced, c.limit.MessageBytesMax)
	}
	size := int(announced)
	if err := c.await(ctx, size, min(size, c.limit.WaitingBytesMax)); err != nil {
		return err
	}
	data, err := c.stream.Read(size)
	if err != nil {
		return readError(err)
	}
	defer data.Free()
	flag := c.header[0]
	if err := c.stream.ReadMessageHeader(c.header[:]); err == nil {
		return status.Error(codes.Internal, "grpc: a unary call has several requests")
	} else if !errors.Is(err, io.EOF) {
		return readError(err)
	}
	if flag != 0 {
		if data, err = c.decompress(ctx, flag, data); err != nil {
			return err
		}
	}
	if c.turn != nil {
		c.turn.Arrived(data.Len())
		c.arrived = time.Now()
		if len(data) > 1 { // join the parts here: above 32 KiB, the codec would take a pooled buffer of at least 1 MiB
			data = mem.BufferSlice{mem.SliceBuffer(data.Materialize())}
		}
	}
	if err := c.limit.Codec.Unmarshal(data, request); err != nil {
		return status.Errorf(codes.Internal, "grpc: failed to unmarshal the received message: %v", err)
	}
	return nil
}

// await waits for an upload slot if the request is large and has no slot yet.
func (c *uploadCall) await(ctx context.Context, size, counted int) (err error) {
	if size <= fair.LargeBytes || c.turn != nil {
		return nil
	}
	if c.turn, err = c.limit.begin(ctx, size, counted); err != nil {
		c.limit.Failed(c.stream.Method(), err)
	}
	return err
}

// decompress decompresses a request into buffers that need not be freed. If the request turns out to be large, decompress waits
// for an upload slot and decompresses the request again.
func (c *uploadCall) decompress(ctx context.Context, flag byte, data mem.BufferSlice) (mem.BufferSlice, error) {
	compressor, bytesMax := encoding.GetCompressor(c.stream.RecvCompress()), c.limit.MessageBytesMax
	if flag != 1 || compressor == nil {
		return nil, status.Errorf(codes.Internal, "grpc: the compression flag %d does not match the encoding", flag)
	}
	plain, err := inflate(compressor, data, fair.LargeBytes+1)
	if len(plain) > fair.LargeBytes {
		if err := c.await(ctx, bytesMax, data.Len()); err != nil {
			return nil, err
		}
		plain, err = inflate(compressor, data, bytesMax+1)
	}
	switch {
	case err != nil:
		return nil, status.Errorf(codes.Internal, "grpc: failed to decompress the message: %v", err)
	case len(plain) > bytesMax:
		return nil, status.Errorf(codes.ResourceExhausted, "grpc: received message after decompression larger than max %d", bytesMax)
	}
	return mem.BufferSlice{mem.SliceBuffer(plain)}, nil
}

// inflate returns up to the first n bytes of a compressed message.
func inflate(compressor encoding.Compressor, data mem.BufferSlice, n int) ([]byte, error) {
	compressed := data.Reader()
	defer compressed.Close()
	plain, err := compressor.Decompress(compressed)
	if err != nil {
		return nil, err
	}
	if pooled, ok := plain.(io.Closer); ok {
		defer pooled.Close()
	}
	return io.ReadAll(io.LimitReader(plain, int64(n)))
}

func readError(err error) error {
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.Errorf(codes.Internal, "grpc: the request is incomplete: %v", err)
}
