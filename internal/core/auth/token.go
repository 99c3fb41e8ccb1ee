package auth

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api"
)

// A token identifies a user until it expires or the user's credentials change. Every node can verify a token, and only nodes can
// create one, because it is signed with a key in the replicated state. Its format is
//
//	user id . auth revision of the user's credentials . expiry in seconds since 1970 . signature
const tokenSignatureBytes = 16

// Token creates a token for a user. expiry is in seconds since 1970.
func (v *View) Token(u *command.AuthUser, expiry int64) string {
	text := strings.Join([]string{ID(u), strconv.FormatUint(u.Since, 10), strconv.FormatInt(expiry, 10)}, ".")
	return text + "." + v.sign(text)
}

func (v *View) sign(text string) string {
	mac := hmac.New(sha256.New, v.Settings.TokenKey)
	mac.Write([]byte(text))
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil)[:tokenSignatureBytes])
}

// Holder verifies a token, and returns the user for whom it was created. now is in seconds since 1970.
func (v *View) Holder(token string, now int64) (*command.AuthUser, error) {
	text, signature, _ := strings.CutLast(token, ".")
	if len(v.Settings.TokenKey) == 0 || !hmac.Equal([]byte(signature), []byte(v.sign(text))) {
		return nil, errBadToken
	}
	parts := strings.Split(text, ".")
	u := v.byID[parts[0]]
	if u == nil || len(parts) != 3 || parts[1] != strconv.FormatUint(u.Since, 10) {
		return nil, errBadToken
	}
	if expiry, err := strconv.ParseInt(parts[2], 10, 64); err != nil || now >= expiry {
		return nil, errBadToken
	}
	return u, nil
}

// Expiry returns the expiry time of a token that Holder has accepted.
func Expiry(token string) int64 {
	text, _, _ := strings.CutLast(token, ".")
	_, seconds, _ := strings.CutLast(text, ".")
	expiry, _ := strconv.ParseInt(seconds, 10, 64) // Holder has checked it
	return expiry
}

var errBadToken = api.Errorf(api.KindUnauthenticated, "the token is invalid or has expired: log in again")
