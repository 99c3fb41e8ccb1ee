package authn

import (
	"fmt"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/api"
)

// refusalLogEvery limits how often one cause of refusal is logged for one issuer, because anybody can send tokens.
const refusalLogEvery = 10 * time.Second

// tokenRefusal says why a token is not accepted. It never contains the token.
type tokenRefusal struct {
	kind   api.Kind
	format string // a constant, which identifies the cause
	args   []any
}

func invalidToken(format string, args ...any) *tokenRefusal {
	return &tokenRefusal{api.KindUnauthenticated, format, args}
}

// undecidedToken returns a retryable refusal for a token that may be valid. The refusal is not an authorization error, because NATS
// clients stop reconnecting after two authorization errors.
func undecidedToken(format string, args ...any) *tokenRefusal {
	return &tokenRefusal{api.KindUnavailable, format, args}
}

// tokenRefusals has the time at which each cause was last logged, by the issuer's name and the format.
type tokenRefusals struct {
	mu     sync.Mutex
	logged map[[2]string]time.Time
}

func (r *tokenRefusals) due(issuer, format string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	key := [2]string{issuer, format}
	if time.Since(r.logged[key]) < refusalLogEvery {
		return false
	}
	r.logged[key] = time.Now()
	return true
}

// refuse logs a refusal, and returns it as an error.
func (s *Issuers) refuse(t *WorkloadToken, r *tokenRefusal) error {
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
func (s *Issuers) NoUser(t *WorkloadToken, id WorkloadIdentity) error {
	return s.refuse(t, invalidToken("its user %.*q does not exist: create it with `kvorum user add`", api.MaxUserNameBytes, id.User))
}

// OldGateway logs and returns the refusal of a valid token that came through a gateway of an earlier release.
func (s *Issuers) OldGateway(t *WorkloadToken) error {
	return s.refuse(t, invalidToken("it came through a gateway that does not support workload tokens: upgrade the gateway"))
}

// TooLong logs and returns the refusal of a token above api.MaxTokenBytes.
func (s *Issuers) TooLong(bytes int) error {
	return s.refuse(&WorkloadToken{}, invalidToken("it has %d bytes, more than %d", bytes, api.MaxTokenBytes))
}
