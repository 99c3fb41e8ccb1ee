package authn

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/system/atomicfile"
	"github.com/kvorum/kvorum/libs/api"
)

// This file keeps a secured node from falling back to the public development secret, as
// it would if a Compose stack were restarted without its overlay or KVORUM_SECRET_FILE.
//
// An empty marker file in the data directory records that the node has run with a private secret.

const privateSecretMarker = "PRIVATE_SECRET"

const replaceSecretAdvice = `which would give anybody full access: use deploy/secure.yml, or follow "Replace the secret" in docs/install/compose.md`

// The public secret and authentication exclude each other. Refusing only the login with that secret would not be enough, because
// the secret also admits routes.
var (
	// ErrEnableWithPublicSecret refuses to enable authentication.
	ErrEnableWithPublicSecret = api.Errorf(api.KindBadRequest, "authentication cannot be enabled while the nodes accept the public development secret, %s", replaceSecretAdvice)
	// ErrPublicSecretWithAuth stops a node.
	ErrPublicSecretWithAuth = svc.Usagef("authentication is enabled, but --secret-file has the public development secret, %s", replaceSecretAdvice)
)

// IsPublicSecret reports whether any of the accepted secrets is the development secret.
func IsPublicSecret(secrets ...string) bool {
	return slices.ContainsFunc(secrets, func(s string) bool { return strings.HasPrefix(s, "development-only-") })
}

// CheckSecret refuses the public development secret if the marker file in the data directory shows that the node has run with a private
// secret.
func CheckSecret(dataDir string, secrets ...string) error {
	path := filepath.Join(dataDir, privateSecretMarker)
	if _, err := os.Stat(path); err == nil && IsPublicSecret(secrets...) {
		return svc.Usagef("--secret-file has the public development secret, but this node has run with a private one. "+
			"With Compose, set COMPOSE_FILE=docker-compose.yml:deploy/secure.yml or KVORUM_SECRET_FILE as before. "+
			"To use the public secret on purpose, delete %s", path)
	}
	return nil
}

// RecordSecret durably creates the marker file in the data directory if none of the secrets is the public development secret.
func RecordSecret(dataDir string, secrets ...string) error {
	path := filepath.Join(dataDir, privateSecretMarker)
	if _, err := os.Stat(path); err == nil || IsPublicSecret(secrets...) {
		return nil
	}
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		return err
	}
	return atomicfile.SyncDir(dataDir)
}
