package backupcmd

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// jetStreamLogin has the flags for the JetStream server of an import or export. That server has its own credentials. The
// credentials in the global flags and in the environment are for Kvorum, and must not be sent to another server.
type jetStreamLogin struct {
	role                                string // "source" or "target", the prefix of the flags' names
	user, passwordFile, nkeyFile, creds string
	tls                                 certs.Files
	context, domain                     string
}

// flags adds the flags, and returns their names.
func (j *jetStreamLogin) flags(fs *pflag.FlagSet, role string) string {
	j.role = role
	var names []string
	add := func(value *string, name, usage string) {
		names = append(names, role+"-"+name)
		fs.StringVar(value, role+"-"+name, "", "nats-kv: "+usage)
	}
	add(&j.user, "user", "authenticate to the "+role+" as `NAME[:PASSWORD]`")
	add(&j.passwordFile, "password-file", "`file` with that user's password")
	add(&j.nkeyFile, "nkey-file", "`file` with an nkey for the "+role)
	add(&j.creds, "creds", "NATS credentials `file` for the "+role)
	add(&j.tls.CA, "ca-file", "`file` with the CA certificate of the "+role)
	add(&j.tls.Cert, "cert-file", "`file` with a client certificate for the "+role)
	add(&j.tls.Key, "key-file", "`file` with the key of that certificate")
	add(&j.context, "context", "take credentials and certificates for the "+role+" from the nats CLI context with this `name`")
	add(&j.domain, "domain", "JetStream domain `name` of the "+role)
	return strings.Join(names, " ")
}

// check validates the flags, and the name of the bucket if there is one.
func (j *jetStreamLogin) check(bucket []string) error {
	logins := slices.DeleteFunc([]string{j.user, j.nkeyFile, j.creds, j.context}, func(s string) bool { return s == "" })
	switch {
	case len(logins) > 1:
		return subcommand.Usagef("--%[1]s-user, --%[1]s-nkey-file, --%[1]s-creds and --%[1]s-context are mutually exclusive", j.role)
	case j.passwordFile != "" && j.user == "":
		return subcommand.Usagef("--%[1]s-password-file requires --%[1]s-user", j.role)
	case strings.ContainsAny(j.domain, ".*> \t\r\n"):
		return subcommand.Usagef("--%s-domain %s: want a name without dots, wildcards and spaces", j.role, subcommand.Text(j.domain))
	case len(bucket) > 0 && api.CheckBucketName(bucket[0]) != nil:
		return subcommand.Usagef("invalid bucket name %s: use up to %d letters, digits, - and _", subcommand.Text(bucket[0]), api.MaxBucketNameBytes)
	}
	return nil
}

func (j *jetStreamLogin) connect(ctx context.Context, s *subcommand.Session, url, clientName string) (*nats.Conn, error) {
	opts := []nats.Option{nats.Name(clientName), nats.Timeout(s.Timeout), nats.MaxReconnects(-1), nats.ReconnectWait(200 * time.Millisecond),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})}
	if j.context != "" {
		c, err := subcommand.LoadNATSContext(ctx, j.context)
		if err != nil {
			return nil, subcommand.Usagef("%v", err)
		}
		opts = append(opts, c.Options...)
	}
	if j.tls.Given() {
		files, err := j.tls.Load(slog.Default())
		if err != nil {
			return nil, fmt.Errorf("loading the %s's certificates: %w", j.role, err)
		}
		opts = append(opts, nats.Secure(files.ClientConfig()), nats.ClientTLSConfig(nil, files.Roots))
	}
	switch name, password, given := strings.Cut(j.user, ":"); {
	case j.creds != "":
		opts = append(opts, nats.UserCredentials(j.creds))
	case j.nkeyFile != "":
		login, err := subcommand.NkeyLogin(j.nkeyFile)
		if err != nil {
			return nil, fmt.Errorf("loading the %s's nkey: %w", j.role, err)
		}
		opts = append(opts, login)
	case j.user != "":
		if !given {
			var err error
			prompt := &subcommand.Session{Streams: s.Streams, ErrTerminal: s.ErrTerminal} // a new session, because s would keep this password and use it for Kvorum
			if password, err = prompt.Password(ctx, "Password for "+name+" at the "+j.role+": ", j.passwordFile, "--"+j.role+"-password-file"); err != nil {
				return nil, err
			}
		}
		opts = append(opts, nats.UserInfo(name, password))
	}
	nc, err := nats.Connect(url, opts...)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to the %s %s: %s", j.role, svc.RedactURLs(url), svc.RedactText(err.Error()))
	}
	return nc, nil
}
