package svc

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"syscall"

	"github.com/kvorum/kvorum/internal/input"
)

// Bounds of a secret, without the white space around it.
const (
	MinSecretBytes = 16
	MaxSecretBytes = 1024
)

// developmentPrefix begins the secret that the repository ships so that one
// command starts the compose stack. Everybody knows it.
const developmentPrefix = "development-only-"

// ReadSecret returns the primary secret of ReadSecrets.
func ReadSecret(path string) (string, error) {
	primary, _, err := ReadSecrets(path)
	return primary, err
}

// ReadSecrets reads a file with the cluster secret. A program presents the primary secret, on
// the first line, and also accepts the secondary one, on a second line that exists only during a
// rotation. White space around them is ignored.
//
// It logs a warning if a secret is the public development secret, or if this user owns the
// file and others can read it. A file of another owner, such as a mounted one, is theirs to protect.
func ReadSecrets(path string) (primary, secondary string, err error) {
	if path == "" {
		return "", "", Usagef("--secret-file is missing: routes always require the cluster secret; create one with: head -c 32 /dev/urandom | base64 > FILE")
	}
	text, err := input.ReadTextFile(path)
	if err != nil {
		return "", "", fmt.Errorf("--secret-file: %w", err)
	}
	if primary, secondary, err = parseSecrets(string(text)); err != nil {
		return "", "", fmt.Errorf("--secret-file %s: %w", path, err)
	}
	if info, err := os.Stat(path); err == nil && ownedAndOpen(info) {
		slog.Warn("other users of this machine can read the secret file: chmod 600 it, or 640 with the group that runs the services", "file", path)
	}
	if strings.HasPrefix(primary, developmentPrefix) || strings.HasPrefix(secondary, developmentPrefix) {
		slog.Warn("using the public development secret: replace it before others can reach the cluster's network", "file", path)
	}
	return primary, secondary, nil
}

func parseSecrets(text string) (primary, secondary string, err error) {
	// Concatenating files can put a byte-order mark on the second line.
	text = strings.TrimSpace(strings.ReplaceAll(text, "\n\ufeff", "\n"))
	primary, secondary, two := strings.Cut(text, "\n")
	primary, secondary = strings.TrimSpace(primary), strings.TrimSpace(secondary)
	if strings.Contains(secondary, "\n") {
		return "", "", errors.New("more than two lines: want one line, or two during a rotation")
	}
	if err := checkSecret(primary); err != nil || !two {
		return primary, "", err
	}
	if err := checkSecret(secondary); err != nil {
		return "", "", fmt.Errorf("the second line is read as a separate secret: %w", err)
	}
	return primary, secondary, nil
}

func checkSecret(secret string) error {
	switch {
	case len(secret) < MinSecretBytes:
		return fmt.Errorf("%d bytes, want at least %d", len(secret), MinSecretBytes)
	case len(secret) > MaxSecretBytes:
		return fmt.Errorf("more than %d bytes", MaxSecretBytes)
	case strings.ContainsFunc(secret, func(r rune) bool { return r <= ' ' || r > '~' }):
		return errors.New("want one line of printable ASCII without spaces")
	}
	return nil
}

// ownedAndOpen reports whether this user owns a file that others can read. A group other than the
// user's own was chosen to share the file, as root:kvorum shares it with the services.
func ownedAndOpen(info fs.FileInfo) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok || int(st.Uid) != os.Geteuid() {
		return false
	}
	everybody := info.Mode().Perm()&0o004 != 0
	defaultGroup := info.Mode().Perm()&0o040 != 0 && int(st.Gid) == os.Getegid()
	return everybody || defaultGroup
}
