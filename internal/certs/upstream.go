package certs

import (
	"fmt"
	"log/slog"
	"strings"

	"github.com/spf13/pflag"
)

// NATSFlags registers --nats-ca-file, --nats-cert-file and --nats-key-file, for a service that is
// a client of the nodes.
func (f *Files) NATSFlags(fs *pflag.FlagSet) {
	fs.StringVar(&f.CA, "nats-ca-file", "", "`file` with the CA certificate that verifies the nodes; enables TLS to them")
	fs.StringVar(&f.Cert, "nats-cert-file", "", "`file` with a gateway certificate to present to nodes that run with --client-cert-auth")
	fs.StringVar(&f.Key, "nats-key-file", "", "`file` with the key of that certificate (default: the key in --nats-cert-file)")
}

// LoadNATS loads the files of NATSFlags; the source is nil if none is given. It refuses a user's
// certificate, now and at every reload: the service's anonymous clients would act as that user.
func (f Files) LoadNATS(log *slog.Logger) (*Source, error) {
	if !f.Given() {
		return nil, nil
	}
	s, err := f.Load(log)
	if err != nil {
		return nil, natsFlagError{err}
	}
	s.service = true
	if err := s.newest.Load().verifyService(); err != nil {
		return nil, err
	}
	return s, nil
}

func (l *loaded) verifyService() error {
	if l.pair == nil {
		return nil
	}
	if kind := KindOf(l.pair.Leaf); kind == Gateway || kind == Node {
		return nil
	}
	return fmt.Errorf("--nats-cert-file: %s would authenticate every client as the user %q: use a certificate with the DNS name %s, from kvorum cert gateway",
		l.files.Cert, l.pair.Leaf.Subject.CommonName, GatewayName)
}

// natsFlagError is an error of Load that names the flags of NATSFlags.
type natsFlagError struct{ error }

func (e natsFlagError) Unwrap() error { return e.error }

func (e natsFlagError) Error() string {
	return strings.NewReplacer("--ca-file", "--nats-ca-file", "--cert-file", "--nats-cert-file", "--key-file", "--nats-key-file").Replace(e.error.Error())
}
