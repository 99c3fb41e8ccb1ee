package subscribers

import (
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/time/rate"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/svc/policy"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// headerRequestInfo is the header in which the NATS server names the account of a principal's request.
const headerRequestInfo = "Nats-Request-Info"

// reportFor is how long a dropped request appears in kvorum status.
const reportFor = time.Hour

// ReplyGuard drops requests that arrive over a leaf link without a reply subject. That stops the following attack. A client of
// the NATS server behind the link sends a request to any service there, with the subject of a Kvorum write as the reply subject.
// The service's reply would be executed as a write, even if the client may not publish on that subject. Such a reply can be
// recognized, because it has no reply subject of its own.
type ReplyGuard struct {
	enabled bool
	log     *slog.Logger
	refused atomic.Uint64
	last    atomic.Pointer[time.Time] // when the last request was dropped
	logging rate.Sometimes
}

// NewReplyGuard returns a guard, which refuses nothing unless it is enabled.
func NewReplyGuard(enabled bool, log *slog.Logger) *ReplyGuard {
	return &ReplyGuard{enabled: enabled, log: log, logging: rate.Sometimes{First: 1000, Interval: time.Second}}
}

// Refuses reports whether a request that the node has received from the bus must be dropped.
func (g *ReplyGuard) Refuses(m *nats.Msg) bool {
	if !g.enabled || m.Reply != "" {
		return false
	}
	_, subject := natsbus.CutStamp(m.Subject)
	principal, subject := natsbus.Sender(subject)
	unreadable := principal != "" && m.Header[headerRequestInfo] == nil // a malformed header hides the request's origin
	if !unreadable && !natsbus.ViaLeaf(principal, m.Header) {
		return false
	}
	g.note(subject)
	return true
}

// RefusesPlainWrite reports whether a KeyValue write without a reply subject must be dropped. That is the case if the guard is
// enabled and the write arrived in the NATS account of a leaf link.
func (g *ReplyGuard) RefusesPlainWrite(account, subject string) bool {
	if _, leaf := natsbus.AccountPrincipal(account); !g.enabled || !leaf {
		return false
	}
	g.note(subject)
	return true
}

// Refused returns the number of dropped requests.
func (g *ReplyGuard) Refused() uint64 { return g.refused.Load() }

// Report adds a problem to the report of a node's settings if a request was dropped recently. Its sender learns nothing of that.
// The report names no subject, because every user may read it.
func (g *ReplyGuard) Report(p *kvpb.Policy) {
	last := g.last.Load()
	if last == nil || time.Since(*last) > reportFor {
		return
	}
	policy.AddProblem(p, policy.LeafRequireReply, "publishes from leaf links were dropped", fmt.Sprintf("They had no reply subject: %d in all, the last at %s. "+
		"The node's log has their subjects. Send requests instead, or set `--leaf-require-reply=false` if you trust every client of the hub.",
		g.Refused(), last.UTC().Format(time.RFC3339)))
}

func (g *ReplyGuard) note(subject string) {
	total := g.refused.Add(1)
	g.last.Store(new(time.Now()))
	g.logging.Do(func() {
		g.log.Warn("dropped a request from a leaf link, because it has no reply subject (--leaf-require-reply)", "subject", subject, "total", total)
	})
}
