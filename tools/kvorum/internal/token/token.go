// Package token supplies the tokens with which kvorum logs in: from a file, or from a command that is run
// again before each token expires. It verifies nothing, and never prints a token.
package token

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kvorum/kvorum/internal/input/textfile"
	"github.com/kvorum/kvorum/libs/api"
)

// Logf prints a line for the user.
type Logf func(format string, args ...any)

// Source has the newest token. Its methods may be called from any goroutine.
type Source struct {
	origin string // the flag that names the token's source, for messages
	advice string // what to do about an expired token, for messages
	logf   Logf
	// refresh is called before each login. It must not block, because the server is already waiting.
	refresh func()
	stop    func()

	mu       sync.Mutex
	current  token
	reported string // the last token whose expiry was printed
}

type token struct {
	text   string
	expiry time.Time // zero if it is unknown
}

func parse(raw []byte) (token, error) {
	t := token{text: strings.TrimSpace(string(raw))}
	switch {
	case t.text == "" || strings.ContainsFunc(t.text, unicode.IsSpace):
		return token{}, errors.New("want one line with only the token")
	case len(t.text) > api.MaxTokenBytes:
		return token{}, fmt.Errorf("the token has more than %d bytes", api.MaxTokenBytes)
	}
	claims := jwt.MapClaims{}
	_, _, _ = jwt.NewParser().ParseUnverified(t.text, claims) // other kinds of tokens have no claims
	if expiry, _ := claims.GetExpirationTime(); expiry != nil {
		t.expiry = expiry.Time
	}
	return t, nil
}

// FromFile returns a Source that reads a file now and again for each login, regardless of its modification time. It keeps the
// last token while the file is missing or invalid, and if the file is a pipe.
func FromFile(path string, logf Logf) (*Source, error) {
	s := &Source{origin: "--token-file " + path, advice: "replace the file before that, or use --token-command", logf: logf, stop: func() {}}
	read := func() error {
		raw, err := textfile.Read(path)
		if err != nil {
			return fmt.Errorf("--token-file: %w", err)
		}
		return s.set(raw)
	}
	s.refresh = func() {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			_ = read()
		}
	}
	if err := read(); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *Source) set(raw []byte) error {
	t, err := parse(raw)
	if err != nil {
		return fmt.Errorf("%s: %w", s.origin, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current = t
	return nil
}

func (s *Source) get() token {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

func (t token) expired() bool { return !t.expiry.IsZero() && !time.Now().Before(t.expiry) }

// Next returns the token for a login. It logs once if that token has expired, because servers give no reason for a refusal.
func (s *Source) Next() string {
	s.refresh()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current.expired() && s.reported != s.current.text {
		s.reported = s.current.text
		s.logf("the token from %s expired at %s: %s", s.origin, s.current.expiry.UTC().Format(time.RFC3339), s.advice)
	}
	return s.current.text
}

// Expired reports whether the last login was attempted with an expired token. s may be nil.
func (s *Source) Expired() bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reported == s.current.text
}

// Close ends the renewals, and a command that is running. s may be nil.
func (s *Source) Close() {
	if s != nil {
		s.stop()
	}
}
