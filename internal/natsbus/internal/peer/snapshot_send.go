package peer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
)

var errSnapshotStalled = errors.New("timed out reading the snapshot from the disk")

// snapshotSender is the sending side of a transfer.
type snapshotSender struct {
	*stream
	window   sendWindow
	stallMax time.Duration // the time limit for reading one chunk from the disk
	ended    bool          // all chunks were sent
}

// chunkRead is the result of reading one chunk, with room for the chunk's header. err is io.EOF at the end.
type chunkRead struct {
	chunk []byte
	err   error
}

// send opens the stream, sends the contents of r and waits for the result. It does not use r after it has returned.
func (s *snapshotSender) send(ctx context.Context, open []byte, r io.Reader) error {
	if err := s.publish("", open); err != nil {
		return err
	}
	step, m, err := s.next(ctx)
	if err != nil {
		return err
	}
	if step != stepAccept {
		return fmt.Errorf("refused: %s", m.Data)
	}
	s.to = m.Reply
	var reading sync.WaitGroup
	defer reading.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	chunks := make(chan chunkRead)
	reading.Go(func() { readChunks(ctx, r, chunks) })
	if err = s.transfer(ctx, chunks); err != nil {
		_ = s.publish(stepAbort, []byte(err.Error())) // otherwise the receiver times out
	}
	return err
}

func readChunks(ctx context.Context, r io.Reader, chunks chan<- chunkRead) {
	for {
		chunk := make([]byte, chunkHeaderBytes+SnapshotChunkBytes)
		n, err := io.ReadFull(r, chunk[chunkHeaderBytes:])
		if err == io.ErrUnexpectedEOF && n > 0 {
			err = nil
		}
		select {
		case chunks <- chunkRead{chunk[:chunkHeaderBytes+n], err}:
		case <-ctx.Done():
			return
		}
		if err != nil {
			return
		}
	}
}

// transfer sends the snapshot's chunks as fast as the sendWindow allows. It measures timeouts by counting ticks, so that a pause
// of this process is not blamed on the receiver.
func (s *snapshotSender) transfer(ctx context.Context, chunks <-chan chunkRead) (err error) {
	interval := s.idle / keepAlivesPerIdle
	tick := time.NewTicker(interval)
	defer tick.Stop()
	var silent, stalled time.Duration // the time spent waiting for the receiver, and for the disk
	for done := false; !done && err == nil; {
		var next <-chan chunkRead
		if !s.ended && s.window.open(time.Now()) {
			next = chunks
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case read := <-next:
			stalled, err = 0, s.sendRead(read)
		case m := <-s.in:
			silent = 0
			done, err = s.receive(m)
		case <-tick.C:
			silent += interval
			switch {
			case silent > s.idle:
				return errStreamIdle
			case stalled > s.stallMax:
				return errSnapshotStalled
			case next != nil:
				stalled += interval
				err = s.sendChunk(make([]byte, chunkHeaderBytes))
			}
		}
	}
	return err
}

func (s *snapshotSender) sendRead(read chunkRead) error {
	switch read.err {
	case nil:
		return s.sendChunk(read.chunk)
	case io.EOF:
		s.ended = true
		return s.publish(stepEnd, binary.BigEndian.AppendUint64(nil, s.window.sent))
	}
	return read.err
}

func (s *snapshotSender) sendChunk(chunk []byte) error {
	s.window.sent++
	return s.publish(stepChunk, sealChunk(chunk, s.window.sent))
}

// receive handles a message from the receiver, and reports whether the receiver has accepted the whole snapshot.
func (s *snapshotSender) receive(m *nats.Msg) (done bool, err error) {
	switch step := m.Header.Get(headerStep); {
	case m.Header.Get(statusHeader) != "":
		return false, errStreamGone
	case step == stepAck && len(m.Data) == 8:
		s.window.acknowledge(binary.BigEndian.Uint64(m.Data), time.Now())
	case step == stepResult && len(m.Data) == 0 && s.ended:
		return true, nil
	case step == stepResult:
		return false, fmt.Errorf("the receiver: %s", m.Data)
	}
	return false, nil
}
