package latency

import (
	"bytes"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

func TestRelay(t *testing.T) {
	const roundTrip = 20 * time.Millisecond
	r, err := New(roundTrip)
	if err != nil {
		t.Skip(err)
	}
	defer r.Close()
	server, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	defer server.Close()
	go func() {
		if c, err := server.Accept(); err == nil {
			_, _ = io.Copy(c, c)
			c.Close()
		}
	}()
	fronts, err := r.Front([]string{server.Addr().String()})
	must.OK(t, err)
	c, err := net.Dial("tcp", fronts[0])
	must.OK(t, err)
	defer c.Close()
	for _, size := range []int{1, 3 * relayChunkBytes} {
		sent, began := []byte(strings.Repeat("abcdefg", size)[:size]), time.Now()
		go func() { _, _ = c.Write(sent) }()
		got := make([]byte, size)
		_, err = io.ReadFull(c, got)
		must.OK(t, err)
		if took := time.Since(began); !bytes.Equal(got, sent) || took < roundTrip-2*timerSlack {
			t.Errorf("%d bytes came back after %v, equal: %v", size, took, bytes.Equal(got, sent))
		}
	}
	must.OK(t, r.CheckBypass())
	direct, err := net.Dial("tcp", server.Addr().String())
	must.OK(t, err)
	defer direct.Close()
	defer must.In(t).Get(server.Accept()).Close() // until then, no process owns that end
	must.OK(t, procs.Poll(time.Minute, "the direct connection to be reported", func() bool { return r.CheckBypass() != nil }))
	must.OK(t, procs.Poll(time.Minute, "a connection within one process to be allowed", func() bool { return r.CheckBypass(os.Getpid()) == nil }))
}
