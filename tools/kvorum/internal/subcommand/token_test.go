package subcommand

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
)

func lasting(d time.Duration) []byte {
	return []byte(must.OrPanic(jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"exp": time.Now().Add(d).Unix()}).SignedString([]byte("key"))))
}

func TestFileIsReadAgain(t *testing.T) {
	path := must.TempFile(t, "token", "\ufefffirst\r\n")
	s := must.In(t).Get(tokenFromFile(path, t.Errorf))
	for _, step := range [][2]string{{"first", "first"}, {"second\n", "second"}, {"", "second"}} {
		must.WriteFile(t, path, step[0])
		if got := s.Next(); got != step[1] {
			t.Errorf("with %q in the file, the token is %q", step[0], got)
		}
	}
	for content, want := range map[string]string{"": "one line", "Bearer x": "one line", strings.Repeat("x", 16_385): "more than 16384"} {
		if _, err := tokenFromFile(must.TempFile(t, "token", content), t.Errorf); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: %v, want %q", content, err, want)
		}
	}
}

func TestFailingCommands(t *testing.T) {
	for command, want := range map[string]string{
		"echo secret; echo denied >&2; exit 7": "exited with code 7: denied",
		"echo denied >&2 | cat":                "printed no token: denied",
		"echo secret; echo secret":             "one line",
		"printf %099999d 0":                    "more than 16384",
	} {
		if _, err := tokenFromCommand(t.Context(), command, nil, t.Errorf); !strings.Contains(fmt.Sprint(err), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v, want %q", command, err, want)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := tokenFromCommand(ctx, "sleep 3600 | cat", nil, t.Errorf); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a command that hangs: %v", err)
	}
}

func TestRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var down atomic.Bool
		var runs, lines atomic.Int64
		s := must.In(t).Get(renewingToken(t.Context(), func(context.Context) ([]byte, error) {
			if runs.Add(1); down.Load() {
				return nil, errors.New("down")
			}
			return lasting(5 * time.Minute), nil
		}, func(string, ...any) { lines.Add(1) }))
		defer s.Close()
		for _, step := range []struct {
			down, expired bool
			d             time.Duration
		}{{false, false, time.Hour}, {true, false, 2 * time.Minute}, {true, true, 4 * time.Minute}, {true, true, time.Minute}, {false, false, 2 * tokenPauseMax}} {
			down.Store(step.down)
			time.Sleep(step.d)
			if s.Next(); s.Expired() != step.expired {
				t.Errorf("after %+v: expired is %v", step, s.Expired())
			}
		}
		if runs.Load() > 70 || lines.Load() != 2 {
			t.Errorf("%d runs and %d lines; want one line each for the failure and the expiry", runs.Load(), lines.Load())
		}
	})
}

func TestTokenWithoutExpiryIsRenewedForALaterLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var runs atomic.Int64
		s := must.In(t).Get(renewingToken(t.Context(), func(context.Context) ([]byte, error) { return fmt.Append(nil, runs.Add(1)), nil }, t.Errorf))
		defer s.Close()
		for _, want := range []string{"1", "2"} {
			s.Next()
			synctest.Wait()
			if got := s.Next(); got != want {
				t.Errorf("token %s, want %s", got, want)
			}
			time.Sleep(time.Hour)
		}
	})
}

func FuzzParse(f *testing.F) {
	f.Add(lasting(time.Hour))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if got, err := parseToken(raw); err == nil && (got.text == "" || len(got.text) > api.MaxTokenBytes || strings.ContainsAny(got.text, " \r\n")) {
			t.Errorf("accepted %q", got.text)
		}
	})
}

func TestOutputIsDecodedLikeAFile(t *testing.T) {
	for _, output := range []string{`\357\273\277a\r\n`, `\377\376a\000\n\000`} {
		s := must.In(t).Get(tokenFromCommand(t.Context(), "printf '"+output+"'", nil, t.Errorf))
		if got := s.Next(); got != "a" {
			t.Errorf("%s: the token is %q", output, got)
		}
		s.Close()
	}
}

// jq prints null, and exits with 0, for an issuer's error message.
func TestOtherOutputDoesNotReplaceAJWT(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var runs, lines atomic.Int64
		first := lasting(5 * time.Minute)
		s := must.In(t).Get(renewingToken(t.Context(), func(context.Context) ([]byte, error) {
			if runs.Add(1) > 1 {
				return []byte("null\n"), nil
			}
			return first, nil
		}, func(string, ...any) { lines.Add(1) }))
		defer s.Close()
		time.Sleep(4 * time.Minute)
		if got := s.Next(); got != string(first) || runs.Load() < 3 || lines.Load() != 1 {
			t.Errorf("the token is %q after %d runs and %d lines", got, runs.Load(), lines.Load())
		}
	})
}
