package relay

import (
	"bufio"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// bufferBytes is the size of the relay's receive buffers. With the kernel's default, a sender would
	// not notice a narrow link for several megabytes.
	bufferBytes = 64 << 10
	// chunkTime is how long a chunk occupies a narrow link at most.
	chunkTime = 10 * time.Millisecond
	// chunksMax bounds the chunks in flight in one direction of a connection.
	chunksMax = 1024
)

// Conn is one connection through a relay.
type Conn struct {
	relay          *Relay
	client, server net.Conn
	hung           atomic.Bool
}

// Close closes both ends at once. Data in flight is lost.
func (c *Conn) Close() {
	c.relay.remove(c)
	c.client.Close()
	c.server.Close()
}

// chunk is data in flight.
type chunk struct {
	data         []byte
	sent, arrive time.Time
}

// forward serves one direction. When the sender closes, it delivers what is in flight, and then closes both ends.
func (c *Conn) forward(d Direction, from, to net.Conn) {
	if tcp, ok := from.(*net.TCPConn); ok {
		_ = tcp.SetReadBuffer(bufferBytes) // fails only if it is closed, and then so does the read
	}
	inFlight := make(chan chunk, chunksMax)
	var writing sync.Mutex // held during a write, so a receiver that does not read stops the sender
	go c.send(d, from, inFlight, &writing)
	for next := range inFlight {
		time.Sleep(time.Until(next.arrive))
		if c.hung.Load() {
			continue
		}
		c.relay.delivered[d].Add(int64(len(next.data)))
		writing.Lock()
		_, _ = to.Write(next.data) // if the receiver has closed, the other direction ends the connection
		writing.Unlock()
	}
	if d == Up || !c.hung.Load() {
		c.Close()
	}
}

// send reads from the sender at the link's bandwidth.
func (c *Conn) send(d Direction, from net.Conn, inFlight chan<- chunk, writing *sync.Mutex) {
	defer close(inFlight)
	reader, filter := bufio.NewReaderSize(from, bufferBytes), c.relay.filter
	for {
		frame, err := filter.ReadFrame(reader)
		if err != nil {
			return
		}
		if c.hung.Load() || filter.Pass != nil && !filter.Pass(c, d, frame) {
			continue
		}
		for len(frame) > 0 {
			writing.Lock()
			next := c.relay.schedule(d, frame)
			writing.Unlock()
			inFlight <- next
			frame = frame[len(next.data):]
			// Waking one chunk early keeps the link busy although timers are late.
			time.Sleep(time.Until(next.sent) - chunkTime)
		}
	}
}

// schedule reserves the link for the first chunk of data.
func (r *Relay) schedule(d Direction, data []byte) chunk {
	r.mu.Lock()
	defer r.mu.Unlock()
	bytesPerSecond := r.link.UpBytesPerSecond
	if d == Down {
		bytesPerSecond = r.link.DownBytesPerSecond
	}
	sent := time.Now()
	if bytesPerSecond > 0 {
		chunkBytes := max(1, bytesPerSecond/int(time.Second/chunkTime))
		data = data[:min(len(data), chunkBytes)]
		if r.busyUntil[d].After(sent) {
			sent = r.busyUntil[d]
		}
		sent = sent.Add(time.Duration(len(data)) * time.Second / time.Duration(bytesPerSecond))
		r.busyUntil[d] = sent
	}
	return chunk{data: data, sent: sent, arrive: sent.Add(r.link.RoundTrip / 2)}
}

// readAvailable waits for data, and returns all that has arrived.
func readAvailable(reader *bufio.Reader) ([]byte, error) {
	if _, err := reader.Peek(1); err != nil {
		return nil, err
	}
	data := make([]byte, reader.Buffered())
	_, err := reader.Read(data)
	return data, err
}
