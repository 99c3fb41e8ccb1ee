package subcommand

import (
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/term"

	"github.com/kvorum/kvorum/internal/input"
)

// Password reads an existing password from the file of a flag, if there is one, or else asks for it.
func (s *Session) Password(ctx context.Context, question, file, flag string) (string, error) {
	if file != "" {
		password, err := input.ReadPasswordFile(file)
		if err != nil {
			return "", fmt.Errorf("%s: %w", flag, err)
		}
		return password, nil
	}
	if !s.Interactive() {
		return "", Usagef("cannot prompt for the password without a terminal: use %s", flag)
	}
	return readHidden(ctx, s, question)
}

// NewPassword is like Password, for a password that is being set. It prompts twice, to catch typing mistakes.
func (s *Session) NewPassword(ctx context.Context, question, file, flag string) (string, error) {
	password, err := s.Password(ctx, question, file, flag)
	if err != nil || file != "" {
		return password, err
	}
	again, err := readHidden(ctx, s, "Repeat the password: ")
	if err == nil && again != password {
		err = errors.New("the passwords do not match: nothing was changed")
	}
	return password, err
}

// readHidden prompts for a line without echo.
func readHidden(ctx context.Context, s *Session, question string) (string, error) {
	fd := int(s.In.(*os.File).Fd()) // the caller has checked s.Interactive
	before, err := term.GetState(fd)
	if err != nil {
		return "", fmt.Errorf("read the password: %w", err)
	}
	fmt.Fprint(s.Err, question)
	defer fmt.Fprintln(s.Err)
	type typed struct {
		text []byte
		err  error
	}
	answer := make(chan typed, 1)
	go func() {
		text, err := term.ReadPassword(fd)
		answer <- typed{text, err}
	}()
	select {
	case a := <-answer:
		if a.err == nil && len(a.text) == 0 {
			a.err = errors.New("no password was entered")
		}
		return string(a.text), a.err
	case <-ctx.Done():
		_ = term.Restore(fd, before) // the terminal may be gone
		return "", ErrInterrupted
	}
}
