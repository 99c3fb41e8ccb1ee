package subcommand

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/api"
)

// The files token*.go supply the tokens with which kvorum logs in: from a file, or from a command that is run
// again before each token expires. They verify nothing, and never print a token.

// tokenLogf prints a line for the user.
type tokenLogf func(format string, args ...any)

// TokenSource has the newest token. Its methods may be called from any goroutine.
type TokenSource struct {
	origin string // the flag that names the token's source, for messages
	advice string // what to do about an expired token, for messages
	logf   tokenLogf
	// refresh is called before each login. It must not block, because the server is already waiting.
	refresh func()
	stop    func()

	mu       sync.Mutex
	current  loginToken
	reported string // the last token whose expiry was printed
}

type loginToken struct {
	text   string
	expiry time.Time // zero if it is unknown
}

func parseToken(raw []byte) (loginToken, error) {
	t := loginToken{text: strings.TrimSpace(string(raw))}
	switch {
	case t.text == "" || strings.ContainsFunc(t.text, unicode.IsSpace):
		return loginToken{}, errors.New("want one line with only the token")
	case len(t.text) > api.MaxTokenBytes:
		return loginToken{}, fmt.Errorf("the token has more than %d bytes", api.MaxTokenBytes)
	}
	claims := jwt.MapClaims{}
	_, _, _ = jwt.NewParser().ParseUnverified(t.text, claims) // other kinds of tokens have no claims
	if expiry, _ := claims.GetExpirationTime(); expiry != nil {
		t.expiry = expiry.Time
	}
	return t, nil
}

// tokenFromFile returns a TokenSource that reads a file now and again for each login, regardless of its modification time. It keeps the
// last token while the file is missing or invalid, and if the file is a pipe.
func tokenFromFile(path string, logf tokenLogf) (*TokenSource, error) {
	s := &TokenSource{origin: "--token-file " + path, advice: "replace the file before that, or use --token-command", logf: logf, stop: func() {}}
	read := func() error {
		raw, err := input.ReadTextFile(path)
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

func (s *TokenSource) set(raw []byte) error {
	t, err := parseToken(raw)
	if err != nil {
		return fmt.Errorf("%s: %w", s.origin, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current = t
	return nil
}

func (s *TokenSource) get() loginToken {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

func (t loginToken) expired() bool { return !t.expiry.IsZero() && !time.Now().Before(t.expiry) }

// Next returns the token for a login. It logs once if that token has expired, because servers give no reason for a refusal.
func (s *TokenSource) Next() string {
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
func (s *TokenSource) Expired() bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reported == s.current.text
}

// Close ends the renewals, and a command that is running. s may be nil.
func (s *TokenSource) Close() {
	if s != nil {
		s.stop()
	}
}
