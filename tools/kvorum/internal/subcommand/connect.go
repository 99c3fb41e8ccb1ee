package subcommand

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Connect connects to the cluster.
func (s *Session) Connect(ctx context.Context, opts ...client.Option) (*client.Client, error) {
	connection, err := s.ConnectionOptions(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	defer s.warnIfNoResponse()()
	if s.timeoutGiven || s.Timeout != client.DefaultTimeout {
		connection = append(connection, client.Timeout(s.Timeout))
	}
	c, err := client.Connect(ctx, s.Server, slices.Concat(opts, connection)...)
	s.Client = c
	if err == nil {
		s.warnIfNoLeader(c)
		s.showProgress(c.Conn())
	}
	return c, explainLogin(err, s.Login.TLS.CA)
}

// WaitLimit is for a command that waits. It returns --timeout as the limit of the whole wait, and leaves single requests at most
// their default timeout. given is false if the flag is not on the command line: a timeout from the environment applies to requests.
func (s *Session) WaitLimit() (limit time.Duration, given bool) {
	if !slices.ContainsFunc(s.Args, func(arg string) bool { return strings.HasPrefix(arg+"=", "--timeout=") }) {
		return 0, false
	}
	limit, s.Timeout = s.Timeout, min(s.Timeout, client.DefaultTimeout)
	return limit, true
}

// Await connects, and then calls the function first. It retries both steps while the cluster is unavailable, so a command can
// start before its cluster does.
func (s *Session) Await(ctx context.Context, first func(*client.Client) error, opts ...client.Option) error {
	for logged := ""; ; {
		var err error
		if s.Client == nil {
			_, err = s.Connect(ctx, opts...)
		}
		outage := errors.Is(err, context.DeadlineExceeded) && errors.Is(err, client.ErrUnavailable)
		if err == nil {
			err = first(s.Client)
			outage = api.KindOf(err).Retryable() && !s.Client.Conn().IsClosed()
		}
		if !outage || !wait.Sleep(ctx, wait.Tick) {
			return err
		}
		if line := OneLine(err); line != logged {
			logged = line
			s.Logf("still waiting: %s", line)
		}
	}
}

// Call connects and sends one message.
func (s *Session) Call(ctx context.Context, subject string, req, resp proto.Message) error {
	c, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	return c.Call(ctx, subject, req, resp)
}

// Connected returns a RunFunc that connects to the cluster and then calls run.
func Connected(run func(ctx context.Context, s *Session, c *client.Client, args []string) error) RunFunc {
	return func(ctx context.Context, s *Session, args []string) error {
		c, err := s.Connect(ctx)
		if err != nil {
			return err
		}
		return run(ctx, s, c, args)
	}
}

// ConnectionOptions returns the client options for the connection flags, which override the settings of a nats CLI context. It
// may prompt for a password.
func (s *Session) ConnectionOptions(ctx context.Context) ([]client.Option, error) {
	l := &s.Login
	l.applyEnvironment(s.Server)
	if err := l.check(); err != nil {
		return nil, err
	}
	var opts []nats.Option
	if l.context != "" {
		c, err := LoadNATSContext(ctx, l.context)
		if err != nil {
			return nil, Usagef("%v", err)
		}
		if !l.serverGiven {
			s.Server = c.URLs
		}
		opts = c.Options
		if l.credentialCount() > 0 {
			opts = append(opts, withoutCredentials)
		}
	}
	if l.TLS.Given() {
		source, err := l.TLS.Load(slog.Default())
		if err != nil {
			return nil, err
		}
		s.Certs = source
		opts = append(opts, nats.Secure(source.ClientConfig()), nats.ClientTLSConfig(nil, source.Roots),
			nats.ConnectHandler(func(nc *nats.Conn) { go source.WatchClient(nc) }))
	}
	how, err := credentialsOption(ctx, s)
	if err != nil {
		return nil, err
	}
	if how != nil {
		opts = append(opts, how)
	}
	if l.credentialCount() > 0 {
		s.Server = credentials.ReplaceAllString(s.Server, "$1") // credentials in the URLs would override the flags
	}
	// Give the connection its own name. Otherwise nodes could count it as a connection of another program on this host, which may
	// have leaked connections.
	opts = append([]nats.Option{nats.Name("kvorum cli " + api.SelfFailover)}, opts...)
	return append([]client.Option{client.NATS(opts...)}, l.Hub.Client()...), nil
}

// credentialsOption is the option for --secret-file, --nkey-file, a token or --user; nil without them.
func credentialsOption(ctx context.Context, s *Session) (nats.Option, error) {
	switch l := &s.Login; {
	case l.secretFile != "":
		return secretLogin(l.secretFile)
	case l.nkeyFile != "":
		return NkeyLogin(l.nkeyFile)
	case l.tokenFile+l.tokenCommand != "":
		return tokenLogin(ctx, s)
	case l.User != "":
		return passwordLogin(ctx, s, l.User)
	}
	return nil, nil
}

// tokenLogin gives all connections of a session the same source of tokens.
func tokenLogin(ctx context.Context, s *Session) (_ nats.Option, err error) {
	switch {
	case s.Token != nil:
	case s.Login.tokenFile != "":
		s.Token, err = tokenFromFile(s.Login.tokenFile, s.Logf)
	default: // clear the variable, so that a token command which calls kvorum does not run itself again
		s.Token, err = tokenFromCommand(ctx, s.Login.tokenCommand, append(os.Environ(), tokenCommandVariable+"="), s.Logf)
	}
	return nats.TokenHandler(s.Token.Next), err
}

func passwordLogin(ctx context.Context, s *Session, user string) (nats.Option, error) {
	name, password, given := strings.Cut(user, ":")
	if !given {
		var err error
		if password, err = s.Password(ctx, "Password for "+name+": ", s.Login.PasswordFile, "--password-file"); err != nil {
			return nil, err
		}
		s.Passwords.follow(s.Login.PasswordFile, password)
	}
	s.Login.User = name + ":" + password // prompt only once for all connections
	s.Passwords.Set(password)
	return nats.UserInfoHandler(func() (string, string) { return name, s.Passwords.next() }), nil
}

// explainLogin rewrites authentication and TLS errors, so that they name the flags to use.
func explainLogin(err error, caFile string) error {
	if errors.Is(err, client.ErrUnauthenticated) {
		return api.Errorf(api.KindUnauthenticated, "the server requires authentication: log in with --user NAME, $%s, --nkey-file, --creds or a certificate", UserVariable)
	}
	if err != nil && strings.Contains(err.Error(), "signed by unknown authority") {
		if caFile != "" {
			return api.Errorf(api.KindOf(err), "the server's certificate is signed by an unknown CA: it is not one of those in %s; check that file and the server's address", caFile)
		}
		return api.Errorf(api.KindOf(err), "the server's certificate is signed by an unknown CA: pass the CA certificate with --ca-file")
	}
	if err != nil && strings.Contains(err.Error(), "tls: certificate required") {
		return api.Errorf(api.KindOf(err), "the server requires a client certificate: use --cert-file and --key-file")
	}
	// In TLS 1.3, the client's first write can fail before it has read the server's alert.
	if err != nil && strings.Contains(err.Error(), "closed by remote after TLS handshake") {
		return api.Errorf(api.KindOf(err), "the server closed the connection after the TLS handshake, and gave no reason: see its log. If it requires a client certificate, check --cert-file and --key-file")
	}
	return err
}
