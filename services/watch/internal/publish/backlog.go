package publish

import (
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api"
)

// overtakenFor is how long the watchers of a node may still ask for compacted history after it was last behind the compaction.
const overtakenFor = 3 * time.Second

// backlog tracks the position that a node's stream has reached. Any goroutine may use it.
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

// Snapshot returns the Reader's snapshot, but postpones a compaction that some stream has not reached yet (see fanout.Delayed).
// Together with the methods of the Reader, it implements history.Source.
func (p *Streamer) Snapshot(ctx context.Context) (*fanout.Snapshot, error) {
	s, err := p.Reader.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	for b := range p.backlogs.Range {
		s = fanout.Delayed(s, b.(*backlog).position())
	}
	return fanout.WithoutPurged(s, p.Nodes.Purged()), nil
}
