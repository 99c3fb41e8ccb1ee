package certs

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// loadOptions parses the minimum version and the cipher suites, which have etcd's names.
func (l *loaded) loadOptions() error {
	f := l.files
	switch f.MinVersion {
	case "", "TLS1.2":
		l.minVersion = tls.VersionTLS12
	case "TLS1.3":
		l.minVersion = tls.VersionTLS13
	default:
		return fmt.Errorf("--tls-min-version %q: want TLS1.2 or TLS1.3", f.MinVersion)
	}
	switch {
	case f.Cert == "" && f.MinVersion+f.CipherSuites+f.CRL != "":
		return errors.New("--tls-min-version, --cipher-suites and --crl-file require --cert-file: without a certificate, there is no TLS")
	case f.CipherSuites == "":
		return nil
	case l.minVersion == tls.VersionTLS13:
		return errors.New("--cipher-suites has no effect with --tls-min-version TLS1.3, whose suites are fixed: remove one of them")
	}
	known := append(tls.CipherSuites(), tls.InsecureCipherSuites()...)
	for name := range strings.SplitSeq(f.CipherSuites, ",") {
		name = strings.TrimSpace(name)
		if strings.HasSuffix(name, "_CHACHA20_POLY1305") { // the name before standardization
			name += "_SHA256"
		}
		i := slices.IndexFunc(known, func(s *tls.CipherSuite) bool { return s.Name == name })
		if i < 0 {
			return fmt.Errorf("--cipher-suites: unknown suite %q: want names such as TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", name)
		}
		l.suites = append(l.suites, known[i].ID)
	}
	return nil
}
