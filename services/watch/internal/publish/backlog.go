package publish

import (
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api"
)

// overtakenFor is how long a node's watchers may still ask for compacted history after that node's position was last behind the
// compacted revision.
const overtakenFor = 3 * time.Second

// backlog tracks the position up to which events have been sent to one node. Any goroutine may use it.
type backlog struct {
	mu   sync.Mutex
	sent api.Position
	// overtaken is the node's position in its last poll that was behind the compacted revision.
	overtaken   api.Position
	overtakenAt time.Time
}

func (b *backlog) advance(sent api.Position) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sent = sent
}

func (b *backlog) overtake(delivered api.Position) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.overtaken, b.overtakenAt = delivered, time.Now()
}

func (b *backlog) position() api.Position {
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.overtakenAt) < overtakenFor {
		return b.overtaken
	}
	return b.sent
}

// Snapshot returns the Reader's snapshot of the events in memory. If the events sent to some node have not reached a compaction
// yet, the snapshot postpones that compaction (see fanout.Delayed). Together with the methods of the Reader, Snapshot implements
// history.Source.
func (p *Streamer) Snapshot(ctx context.Context) (*fanout.Snapshot, error) {
	s, err := p.Reader.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	for b := range p.backlogs.Range {
		s = fanout.Delayed(s, b.(*backlog).position())
	}
	return fanout.WithoutHidden(fanout.WithoutPurged(s, p.Nodes.Purged()), p.Nodes.Hidden()), nil
}
