package authority

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/kvorum/kvorum/internal/certs"
)

// Request describes a certificate to issue.
type Request struct {
	Kind  certs.Kind
	Name  string        // the common name, which also names the files
	Hosts []string      // host names and addresses; users have none
	Life  time.Duration // 0 for a year; limited to the CA's expiry
}

// Issue creates a key and its certificate, and returns their files. With force, it replaces existing files.
func (a *Authority) Issue(r Request, force bool) (certs.Files, error) {
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: r.Name},
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if err := checkName(r.Name); err != nil {
		return certs.Files{}, err
	}
	if r.Kind != certs.User {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
		template.DNSNames = []string{map[certs.Kind]string{certs.Node: certs.NodeName, certs.Gateway: certs.GatewayName}[r.Kind]}
	}
	for _, h := range r.Hosts {
		if err := addHost(template, h); err != nil {
			return certs.Files{}, err
		}
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return certs.Files{}, err
	}
	cert, err := a.sign(template, key.Public(), cmp.Or(r.Life, Life))
	if err != nil {
		return certs.Files{}, err
	}
	files := certs.Files{Cert: a.path(r.Name, ".crt"), Key: a.path(r.Name, ".key"), CA: a.Files().CA}
	if force {
		if err := a.keepReplaced(files.Cert); err != nil {
			return certs.Files{}, err
		}
	}
	return files, writePair(files, key, []*x509.Certificate{cert}, force)
}

// path returns the path of a file for a name. It escapes the name, because a user name may contain a slash.
func (a *Authority) path(name, ending string) string {
	return filepath.Join(a.dir, url.PathEscape(name)+ending)
}

func (a *Authority) sign(template *x509.Certificate, public any, life time.Duration) (*x509.Certificate, error) {
	now := time.Now()
	template.NotBefore, template.NotAfter = now.Add(-backdate), now.Add(life)
	if template.NotAfter.After(a.cert.NotAfter) {
		template.NotAfter = a.cert.NotAfter
	}
	if !template.NotAfter.After(now) {
		return nil, fmt.Errorf("the CA expired on %s: renew it with kvorum cert renew", a.cert.NotAfter.Format(time.DateOnly))
	}
	return sign(template, a.cert, public, a.key)
}

func checkName(name string) error {
	switch {
	case name == "":
		return fmt.Errorf("the name is empty")
	case strings.EqualFold(name, "ca"):
		return fmt.Errorf("the name %q is reserved for the CA's files", name)
	case strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }):
		return fmt.Errorf("the name %q contains unprintable characters", name)
	}
	return nil
}

var hostName = regexp.MustCompile(`^(\*\.)?[a-zA-Z0-9_]([a-zA-Z0-9_-]*\.?[a-zA-Z0-9_-])*$`)

// addHost adds a host name or an IP address, unless the certificate has it. It refuses NodeName and GatewayName: otherwise a
// gateway could get a node's certificate.
func addHost(c *x509.Certificate, host string) error {
	if ip := net.ParseIP(strings.Trim(host, "[]")); ip != nil {
		if !slices.ContainsFunc(c.IPAddresses, ip.Equal) {
			c.IPAddresses = append(c.IPAddresses, ip)
		}
		return nil
	}
	switch {
	case strings.EqualFold(host, certs.NodeName), strings.EqualFold(host, certs.GatewayName):
		return fmt.Errorf("%s is reserved to mark a certificate's role, and cannot be a host", host)
	case !hostName.MatchString(host) || len(host) > 253:
		return fmt.Errorf("%q is neither a host name nor an IP address: omit the port, and write international names in their xn-- form", host)
	case !slices.Contains(c.DNSNames, host):
		c.DNSNames = append(c.DNSNames, host)
	}
	return nil
}
