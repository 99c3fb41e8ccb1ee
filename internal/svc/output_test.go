package svc

import (
	"fmt"
	"io"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// A reader that stops holds nobody up, and is told what it has missed.
func TestUnreadOutput(t *testing.T) {
	reader, writer := io.Pipe()
	o := newOutput(writer)
	for i := range 100 {
		if n, err := fmt.Fprintln(o, i); err != nil || n < 2 {
			t.Fatal(n, err)
		}
	}
	buf := make([]byte, 100)
	read := func() string {
		n, err := reader.Read(buf)
		must.OK(t, err)
		return string(buf[:n])
	}
	if got := read(); got != "0\n" {
		t.Errorf("the first line is %q", got)
	}
	<-o.written // so that the next line finds it written
	o.written <- struct{}{}
	go fmt.Fprintln(o, "again")
	if got, want := read(), "(99 log lines dropped: the output was blocked)\nagain\n"; got != want {
		t.Errorf("then comes %q, want %q", got, want)
	}
}
