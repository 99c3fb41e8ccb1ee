package resources

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestLimit(t *testing.T) {
	var limit syscall.Rlimit
	must.OK(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	must.OK(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 320, Max: limit.Max}))
	defer func() { must.OK(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)) }()
	raw, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	defer raw.Close()
	var log bytes.Buffer
	l, accepted := LimitListener(raw, slog.New(slog.NewTextHandler(&log, nil))), make(chan struct{})
	go func() {
		defer close(accepted)
		if conn, err := l.Accept(); err == nil {
			_, _ = conn.Write([]byte("hello")) // the client checks what arrives
			conn.Close()
		}
	}()
	greeting := func() string {
		conn, err := net.Dial("tcp", raw.Addr().String())
		must.OK(t, err)
		defer conn.Close()
		got, err := io.ReadAll(conn)
		must.OK(t, err)
		return string(got)
	}

	var tables []*os.File
	for len(tables) == 0 || tables[len(tables)-1].Fd() < 280 {
		f, err := os.Open(os.DevNull)
		must.OK(t, err)
		defer f.Close()
		tables = append(tables, f)
	}
	if got := greeting() + greeting(); got != "" {
		t.Fatalf("near the limit, a client got %q", got)
	}
	for _, f := range tables[:10] {
		f.Close()
	}
	if got := greeting(); got != "hello" {
		t.Fatalf("after files were closed, a client got %q", got)
	}
	<-accepted
	if strings.Count(log.String(), "open file limit") != 1 {
		t.Errorf("want one warning, the log is %q", log.String())
	}
}
