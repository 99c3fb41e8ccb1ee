package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestAsk(t *testing.T) {
	dir := t.TempDir()
	l, unlock, err := openLayout(options{dataDir: dir})
	must.OK(t, err)
	// ask has a dev ask for nodes while the running one does what it does.
	ask := func(nodes int, running func()) string {
		var stdout, stderr strings.Builder
		done := make(chan error)
		go func() { done <- ask(context.Background(), options{dataDir: dir, nodes: nodes}, &stdout, &stderr) }()
		for {
			select {
			case err := <-done:
				return fmt.Sprintf("%s|%s|%v", &stdout, &stderr, err)
			case <-time.After(time.Millisecond):
				running()
			}
		}
	}
	answer := func(failure error) func() {
		return func() {
			l.answer(context.Background(), io.Discard, io.Discard, func(nodes int, stderr io.Writer) error {
				fmt.Fprintf(stderr, "%d of ", nodes)
				fmt.Fprint(stderr, "them")
				return failure
			})
		}
	}
	asking := "|kvorum dev: asking the running kvorum dev to resize the cluster to --nodes "
	if got, want := ask(5, answer(nil)), l.announce()+"ready\n"+asking+"5\n5 of them|<nil>"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	if got, want := ask(1, answer(errors.New("no quorum"))), asking+"1\n1 of them|no quorum"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	must.OK(t, (request{Nodes: 5}).write(dir))
	if got, want := ask(3, func() {}), "||another kvorum dev is resizing the cluster to 5 nodes"; !strings.HasPrefix(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	unlock()
	if got, want := ask(5, func() {}), "the running kvorum dev exited"; !strings.Contains(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	// The next one goes on with it.
	if l := open(t, options{dataDir: dir}); len(l.nodes()) != 5 {
		t.Errorf("%d nodes", len(l.nodes()))
	}
}
