package accesscmd

import (
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// shownCert is one certificate as JSON.
type shownCert struct {
	File    string     `json:"file"`
	Kind    certs.Kind `json:"kind"`
	Subject string     `json:"subject"`
	Names   []string   `json:"names,omitempty"`
	Issuer  string     `json:"issuer"`
	Ends    time.Time  `json:"ends"`
}

// certShow describes the certificates in the files. An unreadable file is reported at the end, and does not stop the others.
func certShow(s *subcommand.Session, _ certFlags, args []string) error {
	var failed []error
	for _, path := range args {
		p, err := certs.ReadPEM(path)
		if err != nil {
			failed = append(failed, err)
			continue
		}
		for _, c := range p.Certs {
			if err := showCert(s, path, c); err != nil {
				return err
			}
		}
		if len(p.Certs) == 0 {
			failed = append(failed, fmt.Errorf("%s contains no certificate", path))
		}
	}
	return joinLines(errors.Join(failed...))
}

func showCert(s *subcommand.Session, path string, c *x509.Certificate) error {
	shown := shownCert{path, certs.KindOf(c), c.Subject.String(), c.DNSNames, c.Issuer.String(), c.NotAfter}
	for _, ip := range c.IPAddresses {
		shown.Names = append(shown.Names, ip.String())
	}
	if s.Output == "json" {
		return json.NewEncoder(s.Out).Encode(shown)
	}
	names := make([]string, len(shown.Names))
	for i, n := range shown.Names {
		names[i] = subcommand.Text(n)
	}
	ends := c.NotAfter.Format(time.DateOnly)
	if left := time.Until(c.NotAfter); left > 0 {
		ends += fmt.Sprintf(", in %d days", int(left/(24*time.Hour)))
	} else {
		ends += ", it is over"
	}
	lines := []string{path, "  kind     " + string(shown.Kind), "  subject  " + subcommand.Text(shown.Subject)}
	if len(names) > 0 {
		lines = append(lines, "  names    "+strings.Join(names, ", "))
	}
	return s.Print(nil, append(lines, "  issuer   "+subcommand.Text(shown.Issuer), "  ends     "+ends)...)
}
