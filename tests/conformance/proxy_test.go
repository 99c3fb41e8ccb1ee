package conformance

import (
	"bufio"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// proxy is the network between one client and the nodes. It understands the frames of NATS, so that
// it can drop single messages.
type proxy struct {
	urls []string

	mu     sync.Mutex
	drop   func(subject string) bool // decides about messages to the client, under mu; may be nil
	cut    bool                      // new connections are closed at once
	links  map[*link]bool
	counts map[string]int // messages that the nodes got, by subject
}

// link is one connection through the proxy.
type link struct {
	client, node net.Conn
	hung         bool // it stays open, and passes nothing
}

func startProxy(t *testing.T, nodes []string) *proxy {
	t.Helper()
	p := &proxy{links: map[*link]bool{}, counts: map[string]int{}}
	for _, url := range nodes {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		must.OK(t, err)
		t.Cleanup(func() { listener.Close() })
		p.urls = append(p.urls, "nats://"+listener.Addr().String())
		go p.accept(listener, strings.TrimPrefix(url, "nats://"))
	}
	t.Cleanup(func() { p.setCut(true) })
	return p
}

func (p *proxy) accept(listener net.Listener, address string) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		node, err := net.Dial("tcp", address)
		if err != nil {
			client.Close()
			continue
		}
		l := &link{client: client, node: node}
		p.mu.Lock()
		p.links[l] = true
		if p.cut {
			l.close()
		}
		p.mu.Unlock()
		go p.forward(l, client, node)
		go p.forward(l, node, client)
	}
}

func (l *link) close() {
	l.client.Close()
	l.node.Close()
}

func (p *proxy) forward(l *link, from, to net.Conn) {
	reader := bufio.NewReader(from)
	for {
		frame, subject, err := readFrame(reader)
		if err == nil && p.passes(l, subject, to == l.client) {
			_, err = to.Write(frame)
		}
		if err != nil {
			break
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !l.hung || from == l.client {
		l.close()
		delete(p.links, l)
	}
}

// readFrame reads a control line and its payload. The subject is empty unless the frame is a message.
func readFrame(reader *bufio.Reader) (frame []byte, subject string, err error) {
	line, err := reader.ReadString('\n')
	if err != nil {
		return nil, "", err
	}
	words := strings.Fields(line)
	if len(words) < 3 || !strings.HasSuffix(words[0], "PUB") && !strings.HasSuffix(words[0], "MSG") {
		return []byte(line), "", nil
	}
	size, err := strconv.Atoi(words[len(words)-1])
	if err != nil {
		return nil, "", err
	}
	payload := make([]byte, size+len("\r\n"))
	_, err = io.ReadFull(reader, payload)
	return append([]byte(line), payload...), words[1], err
}

func (p *proxy) passes(l *link, subject string, toClient bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l.hung {
		return false
	}
	if !toClient {
		p.counts[subject]++
	}
	return !toClient || subject == "" || p.drop == nil || !p.drop(subject)
}

func (p *proxy) setDrop(drop func(subject string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.drop = drop
}

// setCut closes all connections and refuses new ones, or ends that.
func (p *proxy) setCut(cut bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cut = cut
	for l := range p.links {
		if cut {
			l.close()
		}
	}
}

// hang makes the present connections silent. New ones work.
func (p *proxy) hang() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for l := range p.links {
		l.hung = true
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
