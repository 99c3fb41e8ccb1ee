package certs

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/pflag"
)

// Files has the paths of the PEM files, and the TLS options of a listener. A field that is not set is "".
type Files struct {
	Cert string // a certificate, and the rest of its chain
	Key  string // the certificate's key; "" if it is in Cert
	CA   string // the CA certificates that verify peers
	CRL  string // revocation lists of those CAs
	// GatewaysCRL is a file of revocation lists that is used if CRL is empty. Lists that no CA in the CA file has signed are
	// skipped with a warning.
	GatewaysCRL string

	MinVersion   string // TLS1.2, the default, or TLS1.3
	CipherSuites string // for TLS 1.2, separated by commas
}

// Flags registers --cert-file, --key-file and --ca-file.
func (f *Files) Flags(fs *pflag.FlagSet) {
	fs.StringVar(&f.Cert, "cert-file", f.Cert, "`file` with the TLS certificate to present, in PEM")
	fs.StringVar(&f.Key, "key-file", f.Key, "`file` with the key of that certificate (default: the key in --cert-file)")
	fs.StringVar(&f.CA, "ca-file", f.CA, "`file` with the CA certificate that verifies peers")
}

// ListenerFlags registers --crl-file, --tls-min-version and --cipher-suites.
func (f *Files) ListenerFlags(fs *pflag.FlagSet) {
	fs.StringVar(&f.CRL, "crl-file", "", "`file` with certificate revocation lists, in PEM or DER, signed by CAs in --ca-file")
	fs.StringVar(&f.MinVersion, "tls-min-version", "", "oldest TLS version to accept from clients: TLS1.2 or TLS1.3 (default: TLS1.2)")
	fs.StringVar(&f.CipherSuites, "cipher-suites", "", "TLS 1.2 cipher suites to accept from clients, separated by commas (default: Go's)")
}

// GatewaysCRLFlag registers --gateways-crl-file. The Helm chart needs this flag, because a template cannot tell which CA has
// signed a revocation list.
func (f *Files) GatewaysCRLFlag(fs *pflag.FlagSet) {
	fs.StringVar(&f.GatewaysCRL, "gateways-crl-file", "", "`file` with the gateways' revocation lists, used without --crl-file; lists that no CA in --ca-file has signed are skipped with a warning")
}

// resolved returns a copy whose CRL is the file of revocation lists that applies. GatewaysCRL stays set only if it is that file.
func (f Files) resolved() Files {
	if f.CRL == "" {
		f.CRL = f.GatewaysCRL
	} else {
		f.GatewaysCRL = ""
	}
	return f
}

// Given reports whether any file or option is set.
func (f Files) Given() bool { return f != Files{} }

// Check loads the files, and fails if they cannot work. warning describes a certificate that expires soon, or a problem with a
// revocation list, and is otherwise "".
func (f Files) Check() (warning string, err error) {
	l, err := f.resolved().load(new(crlCache), nil, time.Now())
	if err != nil {
		return "", err
	}
	return l.warning(time.Now()), nil
}

// isPipe reports whether opening a file again could wait forever, or give other content.
func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular() && !info.IsDir()
}

// load reads and checks all files. At a reload, the parameter before has the previous content, which is reused for files that are
// pipes. At the first load, before is nil.
func (f Files) load(crl *crlCache, before *loaded, now time.Time) (*loaded, error) {
	l := &loaded{files: f}
	if f.Cert == "" && f.Key != "" {
		return nil, errors.New("--key-file requires --cert-file: set both, or neither")
	}
	if err := l.loadOptions(); err != nil {
		return nil, err
	}
	if before != nil && (isPipe(f.Cert) || isPipe(f.Key)) {
		l.pair, l.chain = before.pair, before.chain
	} else if f.Cert != "" {
		if err := l.loadCert(now); err != nil {
			return nil, err
		}
	}
	if err := l.loadTrust(crl, before, now); err != nil {
		return nil, err
	}
	return l, nil
}

// loadTrust reads the files that verify peers: the CAs and their revocation lists.
func (l *loaded) loadTrust(crl *crlCache, before *loaded, now time.Time) error {
	if before != nil && isPipe(l.files.CA) {
		if err := l.trust(before.inCAFile, now); err != nil {
			return err
		}
	} else if l.files.CA != "" {
		if err := l.loadCA(now); err != nil {
			return err
		}
	}
	if before != nil && before.crl != nil && (l.files.CRL == "" || isPipe(l.files.CRL)) { // there is no file to read again
		l.crl = before.crl
		l.dropRevokedCAs()
	} else if l.files.CRL != "" {
		if err := l.loadCRL(crl, now); err != nil {
			if l.files.GatewaysCRL != "" {
				return fmt.Errorf("--gateways-crl-file: %w", err)
			}
			return fmt.Errorf("--crl-file: %w", err)
		}
	}
	return nil
}

// warnBefore is how long before its expiry a certificate gets a warning.
const warnBefore = 14 * 24 * time.Hour

const day = "2006-01-02"

// warning describes a certificate that expires soon, or a revocation list that is overdue or incomplete. Otherwise it returns "".
func (l *loaded) warning(now time.Time) string {
	issuerEnds := l.issuerExpiry().Time
	switch {
	case l.pair != nil && l.pair.Leaf.NotAfter.Before(now.Add(warnBefore)):
		return fmt.Sprintf("the certificate in %s expires on %s: replace it before then, for example with kvorum cert renew", l.files.Cert, l.pair.Leaf.NotAfter.Format(day))
	case l.files.CA != "" && l.caEnds.Before(now.Add(warnBefore)):
		return fmt.Sprintf("the CA in %s expires on %s, and all of its certificates with it: replace it before then, for example with kvorum cert renew", l.files.CA, l.caEnds.Format(day))
	case !issuerEnds.IsZero() && issuerEnds.Before(now.Add(warnBefore)):
		return fmt.Sprintf("the CA that signed the certificate in %s expires on %s, and the certificate with it: replace it before then", l.files.Cert, issuerEnds.Format(day))
	case l.crl.overdue(now):
		return fmt.Sprintf("a revocation list in %s was due for an update on %s: it still applies, but may lack newer revocations", l.files.CRL, l.crl.due.Format(day))
	case l.crl != nil && l.crl.missingBase != nil:
		return fmt.Sprintf("a delta list in %s needs the full list number %v or a later one: add that, or revocations may be missing", l.files.CRL, l.crl.missingBase)
	}
	return ""
}
