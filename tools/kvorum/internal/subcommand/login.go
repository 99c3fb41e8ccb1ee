package subcommand

import (
	"os"
	"regexp"
	"sync"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/internal/svc"
)

// UserVariable is the environment variable for --user.
const UserVariable = "KVORUM_USER"

// login has the flags for authentication.
type login struct {
	User         string // NAME or NAME:PASSWORD
	PasswordFile string
	nkeyFile     string
	tokenFile    string
	tokenCommand string
	secretFile   string
	TLS          certs.Files
	Hub          svc.HubOptions
	context      string // the name of a nats CLI context
	serverGiven  bool   // --server is on the command line, and overrides the context's URLs
}

func (l *login) flags(fs *pflag.FlagSet) {
	fs.StringVar(&l.User, "user", l.User, "authenticate as `NAME[:PASSWORD]`; also $"+UserVariable+". Prompts for a missing password")
	fs.StringVar(&l.PasswordFile, "password-file", l.PasswordFile, "`file` with the user's password")
	fs.StringVar(&l.nkeyFile, "nkey-file", l.nkeyFile, "`file` with an nkey to authenticate with, from kvorum user key")
	fs.StringVar(&l.tokenFile, "token-file", l.tokenFile, "`file` with a token to authenticate with, such as a pod's; reread for each connection")
	fs.StringVar(&l.tokenCommand, "token-command", l.tokenCommand, "shell `command` that prints a token to authenticate with; rerun before that expires")
	fs.StringVar(&l.secretFile, "secret-file", l.secretFile, "`file` with the cluster secret, which grants full access")
	l.TLS.Flags(fs)
	fs.StringVar(&l.context, "context", l.context, "connect using the nats CLI context with this `name`")
	l.Hub.Flags(fs)
}

// credentials matches the user names, passwords and tokens in a list of URLs.
var credentials = regexp.MustCompile(`(^|,|//)[^/,]*@`)

// credentialCount counts the credentials that are given, other than a certificate.
func (l *login) credentialCount() (n int) {
	for _, way := range []string{l.User, l.nkeyFile, l.tokenFile, l.tokenCommand, l.secretFile, l.Hub.Creds} {
		if way != "" {
			n++
		}
	}
	return n
}

// check rejects flags that contradict each other, and invalid prefixes.
func (l *login) check() error {
	switch {
	case l.credentialCount() > 1:
		return Usagef("--user, --nkey-file, --token-file, --token-command, --secret-file and --creds are mutually exclusive")
	case l.secretFile != "" && l.Hub.OnHub():
		return Usagef("--secret-file is for a connection to the nodes, and must not be sent to a NATS hub: remove it, or --subject-prefix")
	}
	if err := l.Hub.Check(); err != nil {
		return Usagef("%v", err)
	}
	return nil
}

// passwords has the passwords with which the session reconnects. When users change their own password, the server closes the
// connection before the client knows whether the change was applied. So the client then tries the old and the new password
// alternately.
type passwords struct {
	mu    sync.Mutex
	all   []string
	tries int
	// file is the password file, which is read again for each connection. initial is the password that it had at first. If the
	// file now has another password, that one is used.
	file, initial string
}

func (p *passwords) follow(file, initial string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.file, p.initial = file, initial
}

// FromFile returns the password that the login has read from --password-file, if it has.
func (p *passwords) FromFile() (password string, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.initial, p.file != ""
}

func (p *passwords) Set(all ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all = all
}

func (p *passwords) next() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if info, err := os.Stat(p.file); err == nil && info.Mode().IsRegular() { // a pipe cannot be read twice
		if now, err := input.ReadPasswordFile(p.file); err == nil && now != p.initial {
			return now
		}
	}
	p.tries++
	return p.all[p.tries%len(p.all)]
}

// HasKey reports whether the flags give a secret, an nkey, a token or a certificate.
func (l *login) HasKey() bool {
	return l.secretFile+l.nkeyFile+l.tokenFile+l.tokenCommand+l.TLS.Cert != ""
}
