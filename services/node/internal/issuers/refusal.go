package issuers

import (
	"fmt"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/api"
)

// logEvery limits how often one cause of refusal is logged for one issuer, because anybody can send tokens.
const logEvery = 10 * time.Second

// refusal says why a token is not accepted. It never contains the token.
type refusal struct {
	kind   api.Kind
	format string // a constant, which identifies the cause
	args   []any
}

func invalid(format string, args ...any) *refusal {
	return &refusal{api.KindUnauthenticated, format, args}
}

// undecided returns a retryable refusal for a token that may be valid. The refusal is not an authorization error, because NATS
// clients stop reconnecting after two authorization errors.
func undecided(format string, args ...any) *refusal {
	return &refusal{api.KindUnavailable, format, args}
}

// refusals has the time at which each cause was last logged, by the issuer's name and the format.
type refusals struct {
	mu     sync.Mutex
	logged map[[2]string]time.Time
}

func (r *refusals) due(issuer, format string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	key := [2]string{issuer, format}
	if time.Since(r.logged[key]) < logEvery {
		return false
	}
	r.logged[key] = time.Now()
	return true
}

// refuse logs a refusal, and returns it as an error.
func (s *Set) refuse(t *Token, r *refusal) error {
	cause, name := fmt.Sprintf(r.format, r.args...), ""
	if t.issuer != nil {
		name = t.issuer.Name
	}
	if s != nil && s.refusals.due(name, r.format) {
		s.log.Warn("refused a token", "issuer", name, "cause", cause)
	}
	return api.Errorf(r.kind, "cannot accept the token: %s", cause)
}

// NoUser logs and returns the refusal of a valid token whose user does not exist.
func (s *Set) NoUser(t *Token, id Identity) error {
	return s.refuse(t, invalid("its user %.*q does not exist: create it with `kvorum user add`", api.MaxUserNameBytes, id.User))
}

// OldGateway logs and returns the refusal of a valid token that came through a gateway of an earlier release.
func (s *Set) OldGateway(t *Token) error {
	return s.refuse(t, invalid("it came through a gateway that does not support workload tokens: upgrade the gateway"))
}

// TooLong logs and returns the refusal of a token above api.MaxTokenBytes.
func (s *Set) TooLong(bytes int) error {
	return s.refuse(&Token{}, invalid("it has %d bytes, more than %d", bytes, api.MaxTokenBytes))
}
