// Package devsecret keeps a secured node from falling back to the public development secret, as
// it would if a Compose stack were restarted without its overlay or KVORUM_SECRET_FILE.
//
// An empty marker file in the data directory records that the node has run with a private secret.
package devsecret

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/kvorum/kvorum/libs/svc"
)

const marker = "PRIVATE_SECRET"

func public(secret string) bool { return strings.HasPrefix(secret, "development-only-") }

// Check refuses the development secret for a data directory that has the marker.
func Check(dataDir, secret string) error {
	path := filepath.Join(dataDir, marker)
	if _, err := os.Stat(path); err == nil && public(secret) {
		return svc.Usagef("--secret-file has the public development secret, but this node has run with a private one. "+
			"With Compose, set COMPOSE_FILE=docker-compose.yml:deploy/secure.yml or KVORUM_SECRET_FILE as before. "+
			"To use the public secret on purpose, delete %s", path)
	}
	return nil
}

// Record creates the marker durably if the secret is private.
func Record(dataDir, secret string) error {
	path := filepath.Join(dataDir, marker)
	if _, err := os.Stat(path); err == nil || public(secret) {
		return nil
	}
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		return err
	}
	dir, err := os.Open(dataDir)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
