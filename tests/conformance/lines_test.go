package conformance

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/relay"
)

// longScenarios wait for a line or an outage nearly all the time.
var longScenarios = map[string]scenario{
	"narrow line":  narrowLine,
	"distant line": distantLine,
	"late repeat":  lateRepeat,
}

// TestLongScenarios runs two of them at a time for each library, beside the security guide, which takes longest.
func TestLongScenarios(t *testing.T) {
	t.Parallel()
	var running sync.WaitGroup
	defer running.Wait()
	for _, l := range libraries() {
		if l.example == nil {
			running.Go(func() {
				t.Run(l.name, func(t *testing.T) {
					l.require(t)
					var guide sync.WaitGroup
					defer guide.Wait()
					guide.Go(func() { runScenarios(t, l, map[string]scenario{"security guide": securityGuide}, 1) })
					runScenarios(t, l, longScenarios, 2)
				})
			})
		}
	}
}

// connectOver starts a driver with its library's default timeout, behind a line.
func (s *scene) connectOver(link relay.Link) (*driver, *relay.Relay) {
	s.t.Helper()
	line := relay.Start(s.t, strings.TrimPrefix(s.cluster.URLs[0], "nats://"), link)
	return s.connectTo(command{Servers: "nats://" + line.Address, DefaultTimeout: true}), line
}

// fill writes more than a first page below the watched prefix, and returns the revisions before and after that.
func (s *scene) fill() (start, last int64) {
	start = s.put("/start", "")
	for i := range filledKeys {
		last = s.put(fmt.Sprint(watched, i), strings.Repeat("x", filledBytes))
	}
	return start, last
}

const (
	filledKeys  = 6
	filledBytes = 100_000
)

// crossesOnce checks that a transfer takes less than 1.5 times its payload on the line. A library rightly repeats
// a request if a busy machine stalls the node, so the best of several transfers counts. A repeat that the line
// causes is in all of them.
func crossesOnce(what string, d *driver, line *relay.Relay, payloadBytes int, transfer func() error) error {
	const transfersMax = 5
	total := func() int64 { return line.Bytes(relay.Up) + line.Bytes(relay.Down) }
	var counts []int64
	for range transfersMax {
		before := total()
		// The read waits behind any copies that are still on the line.
		if err := errors.Join(transfer(), expect("a read after "+what, d.do(command{Op: "get", Key: []byte("/start")}), "")); err != nil {
			return err
		}
		count := total() - before
		if count < int64(payloadBytes)*3/2 {
			return nil
		}
		counts = append(counts, count)
	}
	return fmt.Errorf("%s of %d bytes took %d bytes on the line", what, payloadBytes, counts)
}

// readValues gets values of fill, all at once.
func readValues(d *driver, reads int) error {
	var gets []*call
	for i := range reads {
		gets = append(gets, d.send(command{Op: "get", Key: fmt.Append(nil, watched, i%filledKeys)}))
	}
	for _, get := range gets {
		if r := get.next(); r.Error != "" || len(r.Entries) != 1 || len(r.Entries[0].Value) != filledBytes {
			return fmt.Errorf("a get has not returned the value: %s", r.Message)
		}
	}
	return nil
}

// transfer holds a lock while it reads values, uploads a value, lists keys and catches up with a watch.
func (s *scene) transfer(link relay.Link, reads int) error {
	const uploadBytes = 500_000
	start, last := s.fill()
	h := s.history()
	d, line := s.connectOver(link)
	lock, _ := s.open(d, lockCommand(renewedTTL))
	return errors.Join(
		crossesOnce("the gets", d, line, reads*filledBytes, func() error { return readValues(d, reads) }),
		crossesOnce("the put", d, line, uploadBytes, func() error {
			return expect("the put", d.do(command{Op: "put", Key: []byte("/upload"), Value: make([]byte, uploadBytes)}), "")
		}),
		crossesOnce("the list", d, line, filledKeys*filledBytes, func() error {
			if r := d.do(command{Op: "list", Key: []byte(watched)}); len(r.Entries) != filledKeys {
				return fmt.Errorf("the list has %d keys, want %d: %s", len(r.Entries), filledKeys, r.Message)
			}
			return nil
		}),
		crossesOnce("the watch", d, line, filledKeys*filledBytes, func() error {
			watch, _ := s.open(d, command{Op: "watch", Key: []byte(watched), Revision: start})
			return s.judgeWatch(h, watch, start, last)
		}),
		expect("the release", d.stop(lock), ""),
	)
}

// narrowLine has reads that fill the line for 16 s: longer than the default timeout, and than the lock's TTL.
func narrowLine(s *scene) error {
	return s.transfer(relay.Link{UpBytesPerSecond: relay.Mbit, DownBytesPerSecond: relay.Mbit}, 20)
}

func distantLine(s *scene) error {
	return s.transfer(relay.Link{RoundTrip: 800 * time.Millisecond}, filledKeys)
}

// lateRepeat loses the reply to a put, and then the connection for as long as the store promises to remember the put's id.
func lateRepeat(s *scene) error {
	d, p := s.connect()
	p.setDrop(isReply)
	put := d.send(command{Op: "put", Key: []byte("/k")})
	s.awaitKeys("/k", 1)
	p.setCut(true)
	time.Sleep(15 * time.Second)
	p.setDrop(nil)
	p.setCut(false)
	r := put.next()
	if r.Error != "" && !r.MaybeApplied {
		return fmt.Errorf("a put was applied, and its error %q says that it was not", r.Error)
	}
	return expect("a put that is too old to repeat", r, "timeout")
}
