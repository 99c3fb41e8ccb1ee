package accesscmd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// certEnsure creates the missing certificates and secrets, renews those that expire soon, and prints their paths. It is
// idempotent, but must not run concurrently with itself.
func certEnsure(s *subcommand.Session, f certFlags, args []string) error {
	for _, arg := range args {
		if kind, name, _ := strings.Cut(arg, "="); name == "" || !slices.Contains([]string{"node", "gateway", "user", "secret"}, kind) {
			return subcommand.Usagef("%s: want KIND=NAME, where KIND is node, gateway, user or secret", arg)
		}
	}
	a, err := authority.Open(f.dir)
	if _, absent := os.Stat(filepath.Join(f.dir, "ca.crt")); errors.Is(absent, fs.ErrNotExist) {
		if a, err = authority.Create(f.dir, false); err == nil {
			err = s.Print(nil, a.Files().Cert)
		}
	}
	if err != nil {
		return err
	}
	for _, arg := range args {
		kind, name, _ := strings.Cut(arg, "=")
		var path string
		if kind == "secret" {
			path, err = a.EnsureSecret(name)
		} else {
			path, err = a.Ensure(f.request(certs.Kind(kind), name))
		}
		if err != nil {
			return err
		}
		if path != "" {
			if err := s.Print(nil, path); err != nil {
				return err
			}
		}
	}
	renewed, failed := f.renew(s, a)
	if err := s.Print(nil, renewed...); err != nil {
		return err
	}
	return joinLines(failed)
}
