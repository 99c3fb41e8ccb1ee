package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"github.com/kvorum/kvorum/internal/hubflags"
	"github.com/kvorum/kvorum/internal/textfile"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/certs"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/svc"
	"github.com/kvorum/kvorum/tools/kvorum/internal/natscontext"
)

const userVariable = "KVORUM_USER"

// login is how a command line says who it is.
type login struct {
	user         string // NAME or NAME:PASSWORD
	passwordFile string
	nkeyFile     string
	secretFile   string
	tls          certs.Files
	hub          hubflags.Options
	context      string // of the nats command line
	serverGiven  bool   // --server is on the command line, and overrides the context's URLs
	// legacyPassword is how earlier releases read the password file: see textfile.Password.
	legacyPassword string
}

func (l *login) flags(fs *pflag.FlagSet) {
	fs.StringVar(&l.user, "user", l.user, "authenticate as `NAME[:PASSWORD]`; also $"+userVariable+". Prompts for a missing password")
	fs.StringVar(&l.passwordFile, "password-file", l.passwordFile, "`file` with the user's password")
	fs.StringVar(&l.nkeyFile, "nkey-file", l.nkeyFile, "`file` with an nkey to authenticate with, from kvorum user key")
	fs.StringVar(&l.secretFile, "secret-file", l.secretFile, "`file` with the cluster secret, which grants full access")
	l.tls.Flags(fs)
	fs.StringVar(&l.context, "context", l.context, "connect using the nats CLI context with this `name`")
	l.hub.Flags(fs)
}

// credentials are those in addresses.
var credentials = regexp.MustCompile(`(^|,|//)[^/,]*@`)

// ways counts the credentials that are given, other than a certificate.
func (l *login) ways() (n int) {
	for _, way := range []string{l.user, l.nkeyFile, l.secretFile, l.hub.Creds} {
		if way != "" {
			n++
		}
	}
	return n
}

// check rejects flags that contradict each other, and invalid prefixes.
func (l *login) check() error {
	switch {
	case l.ways() > 1:
		return usagef("--user, --nkey-file, --secret-file and --creds are mutually exclusive")
	case l.secretFile != "" && l.hub.OnHub():
		return usagef("--secret-file is for a connection to the nodes, and must not be sent to a NATS hub: remove it, or --subject-prefix")
	}
	if err := l.hub.Check(); err != nil {
		return usagef("%v", err)
	}
	return nil
}

// connectionOptions are those of the flags, which override those of a context. It may ask for a
// password.
func (s *session) connectionOptions(ctx context.Context) ([]client.Option, error) {
	l := &s.login
	l.applyEnvironment(s.server)
	if err := l.check(); err != nil {
		return nil, err
	}
	var opts []nats.Option
	if l.context != "" {
		c, err := natscontext.Load(l.context)
		if err != nil {
			return nil, usagef("%v", err)
		}
		if !l.serverGiven {
			s.server = c.URLs
		}
		if opts = c.Options; l.ways() > 0 {
			opts = append(opts, natscontext.WithoutCredentials)
		}
	}
	if l.tls.Given() {
		source, err := l.tls.Load(slog.Default())
		if err != nil {
			return nil, err
		}
		opts = append(opts, nats.Secure(source.ClientConfig()), nats.ClientTLSConfig(nil, source.Roots),
			nats.ConnectHandler(func(nc *nats.Conn) { go source.WatchClient(nc) }))
	}
	how, err := s.credentialsOption(ctx)
	if err != nil {
		return nil, err
	}
	if how != nil {
		opts = append(opts, how)
	}
	if l.ways() > 0 {
		s.server = credentials.ReplaceAllString(s.server, "$1") // they would take precedence
	}
	return append([]client.Option{client.NATS(opts...)}, l.hub.Client()...), nil
}

// credentialsOption is the option for --secret-file, --nkey-file or --user; nil without them.
func (s *session) credentialsOption(ctx context.Context) (nats.Option, error) {
	switch l := &s.login; {
	case l.secretFile != "":
		secret, err := svc.ReadSecret(l.secretFile)
		return nats.Token(api.SecretToken("system", secret)), err
	case l.nkeyFile != "":
		return nkeyLogin(l.nkeyFile)
	case l.user != "":
		return s.passwordLogin(ctx, l.user)
	}
	return nil, nil
}

func nkeyLogin(path string) (nats.Option, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("--nkey-file: %w", err)
	}
	pair, err := nkeys.ParseDecoratedUserNKey(text)
	if err != nil {
		return nil, fmt.Errorf("%s contains no user nkey: %w", path, err)
	}
	public, err := pair.PublicKey()
	return nats.Nkey(public, pair.Sign), err
}

// useLegacyPassword switches to the password that earlier releases set from the password file,
// and reports whether there is one that has not been tried.
func (l *login) useLegacyPassword() bool {
	name, password, _ := strings.Cut(l.user, ":")
	if l.legacyPassword == "" || l.legacyPassword == password {
		return false
	}
	l.user = name + ":" + l.legacyPassword
	return true
}

func (s *session) passwordLogin(ctx context.Context, user string) (nats.Option, error) {
	name, password, given := strings.Cut(user, ":")
	if !given {
		var err error
		if password, err = s.password(ctx, "Password for "+name+": ", s.login.passwordFile, "--password-file"); err != nil {
			return nil, err
		}
	}
	s.login.user = name + ":" + password // asked once for all connections
	s.passwords.set(password)
	return nats.UserInfoHandler(func() (string, string) { return name, s.passwords.next() }), nil
}

// passwords are those of the user who is logged in. A change of the own password ends the
// connection: until it is known to be made, both are tried in turn.
type passwords struct {
	mu    sync.Mutex
	all   []string
	tries int
}

func (p *passwords) set(all ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all = all
}

func (p *passwords) next() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.tries++
	return p.all[p.tries%len(p.all)]
}

// password reads an existing password from the file of a flag, if there is one, or else asks for it.
func (s *session) password(ctx context.Context, question, file, flag string) (string, error) {
	if file != "" {
		p, err := textfile.ReadPassword(file)
		if err != nil && p.Legacy == "" {
			return "", fmt.Errorf("%s: %w", flag, err)
		}
		s.login.legacyPassword = p.Legacy
		return cmp.Or(p.Text, p.Legacy), nil
	}
	if !s.asks() {
		return "", usagef("cannot prompt for the password without a terminal: use %s", flag)
	}
	return s.secretly(ctx, question)
}

// newPassword is password for one that is not known yet: it is asked for twice.
func (s *session) newPassword(ctx context.Context, question, file, flag string) (string, error) {
	if file != "" {
		p, err := textfile.ReadPassword(file)
		if err != nil {
			return "", fmt.Errorf("%s: %w", flag, err)
		}
		return p.Text, nil
	}
	password, err := s.password(ctx, question, "", flag)
	if err != nil {
		return "", err
	}
	again, err := s.secretly(ctx, "Repeat the password: ")
	if err == nil && again != password {
		err = errors.New("the passwords do not match: nothing was changed")
	}
	return password, err
}

// secretly asks for what the terminal does not show.
func (s *session) secretly(ctx context.Context, question string) (string, error) {
	fd := int(s.In.(*os.File).Fd()) // s.asks
	before, err := term.GetState(fd)
	if err != nil {
		return "", fmt.Errorf("read the password: %w", err)
	}
	fmt.Fprint(s.Err, question)
	defer fmt.Fprintln(s.Err)
	type typed struct {
		text []byte
		err  error
	}
	answer := make(chan typed, 1)
	go func() {
		text, err := term.ReadPassword(fd)
		answer <- typed{text, err}
	}()
	select {
	case a := <-answer:
		if a.err == nil && len(a.text) == 0 {
			a.err = errors.New("no password was entered")
		}
		return string(a.text), a.err
	case <-ctx.Done():
		_ = term.Restore(fd, before) // the terminal may be gone
		return "", errInterrupted
	}
}

// explainLogin says which flags help where the cluster asks who somebody is.
func explainLogin(err error) error {
	if errors.Is(err, client.ErrUnauthenticated) {
		return api.Errorf(api.KindUnauthenticated, "the server requires authentication: log in with --user NAME, $%s, --nkey-file, --creds or a certificate", userVariable)
	}
	if err != nil && strings.Contains(err.Error(), "signed by unknown authority") {
		return api.Errorf(api.KindOf(err), "the server's certificate is signed by an unknown CA: pass the CA certificate with --ca-file")
	}
	if err != nil && strings.Contains(err.Error(), "tls: certificate required") {
		return api.Errorf(api.KindOf(err), "the server requires a client certificate: use --cert-file and --key-file")
	}
	// In TLS 1.3, the client's first write can fail before it has read the server's alert.
	if err != nil && strings.Contains(err.Error(), "closed by remote after TLS handshake") {
		return api.Errorf(api.KindOf(err), "the server closed the connection after the TLS handshake: if it requires a client certificate, check --cert-file and --key-file")
	}
	return err
}

// other tells that there is another way to log in than a password.
func (l *login) other() bool { return l.secretFile+l.nkeyFile+l.tls.Cert != "" }
