package peer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"time"

	"github.com/nats-io/nats.go"
)

// These are the messages of a snapshot stream, with the snapshot's sender on the left. Each side sets its own inbox as the reply
// subject of its messages. So the NATS server sends "no responders" to that inbox as soon as the other side is gone.
//
//	open    sender id 8 | cluster id 8 | header      -> snapshot.ID
//	                              <- accept, whose reply subject takes the data; or result
//	chunk   number 8 | crc32c 4 | data               -> data subject
//	                              <- ack: number of the chunk consumed; repeated while the handler works
//	end     number of chunks 8                       ->
//	abort   why                                      ->
//	                              <- result: empty, or the handler's error
//
// A sendWindow bounds the unacknowledged chunks. While the sender waits for its disk, it sends empty chunks. The kind of a
// message is in headerStep, so the body holds only the fields shown above.
const (
	headerStep = "Step"

	stepAccept = "accept"
	stepAck    = "ack"
	stepResult = "result"
	stepChunk  = "chunk"
	stepEnd    = "end"
	stepAbort  = "abort"

	openHeaderBytes  = 16
	chunkHeaderBytes = 12
	statusHeader     = "Status" // set by the server in a "no responders" message
)

// streamBuffer is the capacity of a channel for the messages that can arrive at once: all chunks in flight or their
// acknowledgements, and the final message.
const streamBuffer = 4 * windowChunksMax

// keepAlivesPerIdle is how many keep-alive messages a side of a snapshot transfer sends within the idle timeout (SnapshotIdle),
// while it waits for its disk.
const keepAlivesPerIdle = 10

var (
	errStreamIdle = errors.New("timed out waiting for the peer")
	errStreamGone = errors.New("the peer is gone")
)

// stream is the sending or the receiving side of a snapshot transfer.
type stream struct {
	nc   *nats.Conn
	in   chan *nats.Msg
	sub  *nats.Subscription
	to   string        // subject of the other side
	idle time.Duration // SnapshotIdle, shorter in tests
}

func newStream(nc *nats.Conn, to string, idle time.Duration) (*stream, error) {
	s := &stream{nc: nc, in: make(chan *nats.Msg, streamBuffer), to: to, idle: idle}
	var err error
	s.sub, err = nc.ChanSubscribe(nc.NewInbox(), s.in)
	return s, err
}

func (s *stream) close() { _ = s.sub.Unsubscribe() }

func (s *stream) publish(step string, data []byte) error {
	return s.nc.PublishMsg(&nats.Msg{
		Subject: s.to, Reply: s.sub.Subject, Header: nats.Header{headerStep: {step}}, Data: data,
	})
}

// next waits for the other side's next message.
func (s *stream) next(ctx context.Context) (step string, m *nats.Msg, err error) {
	select {
	case m = <-s.in:
	case <-ctx.Done():
		return "", nil, ctx.Err()
	case <-time.After(s.idle):
		return "", nil, errStreamIdle
	}
	if m.Header.Get(statusHeader) != "" {
		return "", nil, errStreamGone
	}
	return m.Header.Get(headerStep), m, nil
}

// SendSnapshot streams the contents of r to another node, and waits until that node's SnapshotHandler has returned. It returns
// the handler's error, or an error of the transfer. header may have up to MaxSnapshotHeaderBytes.
func (b *Bus) SendSnapshot(ctx context.Context, to uint64, header []byte, r io.Reader) error {
	if len(header) > MaxSnapshotHeaderBytes {
		return fmt.Errorf("send snapshot to %d: header of %d bytes, at most %d", to, len(header), MaxSnapshotHeaderBytes)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(b.ctx, cancel)()
	s, err := newStream(b.snap, subjectSnapshot+fmt.Sprint(to), b.snapshotIdle)
	if err != nil {
		return fmt.Errorf("send snapshot to %d: %w", to, err)
	}
	defer s.close()
	open := binary.BigEndian.AppendUint64(nil, b.cfg.NodeID)
	open = binary.BigEndian.AppendUint64(open, b.cfg.ClusterID)
	scale := b.cfg.timing()
	sender := snapshotSender{stream: s, window: sendWindow{horizon: scale.RouteQueue()}, stallMax: b.snapshotStall}
	if err := sender.send(ctx, append(open, header...), r); err != nil {
		return fmt.Errorf("send snapshot to %d: %w", to, err)
	}
	return nil
}

func sealChunk(chunk []byte, number uint64) []byte {
	binary.BigEndian.PutUint64(chunk, number)
	binary.BigEndian.PutUint32(chunk[8:], crc32.Checksum(chunk[chunkHeaderBytes:], castagnoli))
	return chunk
}

// openChunk verifies a chunk's number and checksum, and returns its data.
func openChunk(chunk []byte, number uint64) ([]byte, error) {
	if len(chunk) < chunkHeaderBytes {
		return nil, fmt.Errorf("chunk of %d bytes", len(chunk))
	}
	if got := binary.BigEndian.Uint64(chunk); got != number {
		return nil, fmt.Errorf("received chunk %d, expected %d", got, number)
	}
	data := chunk[chunkHeaderBytes:]
	if binary.BigEndian.Uint32(chunk[8:]) != crc32.Checksum(data, castagnoli) {
		return nil, fmt.Errorf("chunk %d: checksum mismatch", number)
	}
	return data, nil
}
