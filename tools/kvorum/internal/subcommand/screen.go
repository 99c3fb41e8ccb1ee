package subcommand

import (
	"bufio"
	"context"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// DetectTerminals adapts all further output to the streams that are terminals.
func (s *Session) DetectTerminals() {
	if width := term.Width(s.Out); width > 0 {
		s.Out, s.Width = term.Writer{Writer: s.Out}, width
	}
	if term.Width(s.Err) > 0 {
		s.Err, s.ErrTerminal = term.Writer{Writer: s.Err}, true
	}
}

// RefuseTerminal fails if stdout is a terminal, which would change binary output. what names that output.
func (s *Session) RefuseTerminal(what string) error {
	if s.Width == 0 {
		return nil
	}
	return Usagef("%s is binary, and stdout is a terminal: redirect it, and use -T with docker compose exec or ssh, and no -t with docker exec or kubectl exec", what)
}

// Interactive reports whether stdin and stderr are terminals.
func (s *Session) Interactive() bool { return term.Width(s.In) > 0 && s.ErrTerminal }

// Confirm prompts for a yes or no; the default is no.
func (s *Session) Confirm(ctx context.Context, format string, args ...any) bool {
	fmt.Fprintf(s.Err, format+" [y/N] ", args...)
	answer := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(s.In).ReadString('\n')
		answer <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case a := <-answer:
		return a == "y" || a == "yes"
	case <-ctx.Done():
		fmt.Fprintln(s.Err)
		return false
	}
}
