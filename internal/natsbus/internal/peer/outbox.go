package peer

import (
	"sync"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// outbox holds the frames that wait to be sent to one peer. Any goroutine may add messages, and a single goroutine takes the
// frames.
type outbox struct {
	wake wait.Signal // holds one token while there is something to take

	mu     sync.Mutex
	frames [][]byte // not empty; messages are added to the last one
	bytes  int      // the size of the messages in frames
	spare  []byte   // memory for the next frame
}

func newOutbox() *outbox { return &outbox{wake: wait.NewSignal()} }

// add encodes messages into frames. It returns false at the first message that does not fit; the earlier ones stay queued.
func (o *outbox) add(msgs []*raftpb.Message) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, m := range msgs {
		size := framePrefixBytes + proto.Size(m)
		if size > framePrefixBytes+messageBytesCeiling || o.bytes+size > PeerQueueBytes {
			return false
		}
		last := len(o.frames) - 1
		if last < 0 || len(o.frames[last])+size > FrameGoalBytes {
			o.frames = append(o.frames, openFrame(o.spare))
			o.spare = nil
			last++
		}
		frame, err := appendMessage(o.frames[last], m)
		o.frames[last] = frame
		if err != nil {
			return false
		}
		o.bytes += size
	}
	o.wake.Notify()
	return true
}

// take empties the outbox.
func (o *outbox) take() [][]byte {
	o.mu.Lock()
	defer o.mu.Unlock()
	frames := o.frames
	o.frames, o.bytes = nil, 0
	return frames
}

// recycle keeps a frame's buffer for the next frame, unless it is larger than FrameGoalBytes.
func (o *outbox) recycle(frame []byte) {
	if cap(frame) > FrameGoalBytes {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.spare = frame
}
