package conformance

import (
	"bufio"
	"bytes"
	"io"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/relay"
)

// proxy is the network between one client and the nodes. It understands the frames of NATS, so that
// it can drop single messages.
type proxy struct {
	urls   []string
	relays []*relay.Relay // one for each node

	mu     sync.Mutex
	drop   func(subject string) bool // decides about messages to the client, under mu; may be nil
	counts map[string]int            // messages that the nodes got, by subject
	// purgeRefusals counts the replies that a bucket's deletion or purge has refused.
	purgeRefusals atomic.Int64
}

func startProxy(t *testing.T, nodes []string) *proxy {
	t.Helper()
	p := &proxy{counts: map[string]int{}}
	for _, url := range nodes {
		r := relay.StartFiltered(t, strings.TrimPrefix(url, "nats://"), relay.Link{}, relay.Filter{ReadFrame: readFrame, Pass: p.passes})
		p.relays = append(p.relays, r)
		p.urls = append(p.urls, "nats://"+r.Address)
	}
	return p
}

// readFrame reads a control line and its payload.
func readFrame(reader *bufio.Reader) ([]byte, error) {
	line, err := reader.ReadBytes('\n')
	words := messageWords(line)
	if err != nil || words == nil {
		return line, err
	}
	size, err := strconv.Atoi(words[len(words)-1])
	if err != nil {
		return nil, err
	}
	payload := make([]byte, size+len("\r\n"))
	_, err = io.ReadFull(reader, payload)
	return append(line, payload...), err
}

// messageWords returns the words of a frame's control line, or nil unless the frame is a message.
func messageWords(frame []byte) []string {
	line, _, _ := bytes.Cut(frame, []byte("\n"))
	words := strings.Fields(string(line))
	if len(words) < 3 || !strings.HasSuffix(words[0], "PUB") && !strings.HasSuffix(words[0], "MSG") {
		return nil
	}
	return words
}

func (p *proxy) passes(_ *relay.Conn, d relay.Direction, frame []byte) bool {
	words := messageWords(frame)
	if words == nil {
		return true
	}
	subject := words[1]
	p.mu.Lock()
	defer p.mu.Unlock()
	if d == relay.Up {
		p.counts[subject]++
		return true
	}
	if bytes.Contains(frame, []byte("is still removing keys")) {
		p.purgeRefusals.Add(1)
	}
	return p.drop == nil || !p.drop(subject)
}

func (p *proxy) setDrop(drop func(subject string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.drop = drop
}

// setCut closes all connections and refuses new ones, or ends that.
func (p *proxy) setCut(cut bool) {
	for _, r := range p.relays {
		r.SetCut(cut)
	}
}

// hang makes the present connections silent. New ones work.
func (p *proxy) hang() {
	for _, r := range p.relays {
		r.Hang()
	}
}

// sent returns how many messages with a subject the nodes got.
func (p *proxy) sent(subject string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.counts[subject]
}

func isReply(subject string) bool { return strings.HasPrefix(subject, "_INBOX") }
func isEvent(subject string) bool { return !isReply(subject) }
