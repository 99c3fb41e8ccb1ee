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

// backlog is how far a stream has come. Any goroutine may use it.
type backlog struct {
	mu   sync.Mutex
	sent api.Position
	// overtaken is the position of the node's last poll that was behind the compaction.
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

// Snapshot is that of the reader, without a compaction that a stream has yet to reach. With the methods of the reader, it implements history.Source.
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
