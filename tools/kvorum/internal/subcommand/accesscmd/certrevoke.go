package accesscmd

import (
	"fmt"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

func certRevoke(s *subcommand.Session, f certFlags, args []string) error {
	if f.none != (len(args) == 0) {
		return subcommand.Usagef("give either the names or files of the certificates to revoke, or --none")
	}
	a, err := authority.Open(f.dir)
	if err != nil {
		return err
	}
	if err := f.readLists(a); err != nil {
		return err
	}
	continued, err := a.HasRevocationList()
	if err != nil {
		return err
	}
	path, revoked, err := a.Revoke(args...)
	if err != nil {
		return err
	}
	if !continued {
		s.Logf("started a new list. If your services have one already, add its entries: repeat this command with --crl-file FILE")
	}
	var lines []string
	for _, c := range revoked {
		lines = append(lines, fmt.Sprintf("%s %s, valid until %s, serial number %X", certs.KindOf(c), subcommand.Text(c.Subject.CommonName), c.NotAfter.Format(time.DateOnly), c.SerialNumber))
	}
	return s.Print(nil, append(lines, path+"  the revocation list. It takes effect once you copy it to the --crl-file of every service")...)
}
