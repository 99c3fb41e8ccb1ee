package subcommand

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/internal/svc"
)

// These environment variables are the defaults for the flags of the same names. The prefix is not just KVORUM_, because
// KVORUM_SECRET_FILE is a variable of the compose file, and exporting it must not make every command log in with the cluster
// secret.
const (
	variablePrefix       = "KVORUM_CLI_"
	caFileVariable       = variablePrefix + "CA_FILE"
	certFileVariable     = variablePrefix + "CERT_FILE"
	keyFileVariable      = variablePrefix + "KEY_FILE"
	secretFileVariable   = variablePrefix + "SECRET_FILE"
	nkeyFileVariable     = variablePrefix + "NKEY_FILE"
	tokenFileVariable    = variablePrefix + "TOKEN_FILE"
	tokenCommandVariable = variablePrefix + "TOKEN_COMMAND"
	credsVariable        = variablePrefix + "CREDS"
)

// EnvironmentHelp follows the global flags in the help.
const EnvironmentHelp = "The other connection flags default to $" + variablePrefix + "FLAG, such as $" + variablePrefix + "CA_FILE.\n"

// VariableOf returns the environment variable of a connection flag.
func VariableOf(flag string) string {
	return variablePrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// ApplyVariables sets --timeout, --password-file, --inbox-prefix, --subject-prefix and --context from their environment
// variables, unless they are on the command line. login.applyEnvironment handles the other credentials.
func ApplyVariables(s *Session, root, fs *pflag.FlagSet) error {
	given := func(name string) bool { return root.Changed(name) || fs.Changed(name) }
	s.Login.serverGiven = given("server")
	names := []string{"timeout", "password-file", "inbox-prefix", "subject-prefix"}
	if err := s.Login.checkVariables(append(names, "context")); err != nil {
		return Usagef("%v", err)
	}
	// Take the nats CLI context from the environment only if no other servers are given, so that the context's credentials are
	// not sent to other servers.
	if !s.Login.serverGiven && os.Getenv(ServerVariable) == "" {
		names = append(names, "context")
	}
	for _, name := range names {
		variable := VariableOf(name)
		if value := os.Getenv(variable); value != "" && !given(name) {
			if err := fs.Set(name, value); err != nil {
				return Usagef("$%s: %v", variable, err)
			}
		}
	}
	s.timeoutGiven = given("timeout")
	return nil
}

// checkVariables refuses misspelt variables, with which a command would reach another cluster or log in as another user. flags
// are those with a variable, apart from the credentials. Scripts have KVORUM_* variables of their own, so such a name is refused
// only if it resembles a variable for which the command has no other value.
func (l *login) checkVariables(flags []string) error {
	known := []string{
		ServerVariable, UserVariable, caFileVariable, certFileVariable, keyFileVariable, secretFileVariable, nkeyFileVariable,
		tokenFileVariable, tokenCommandVariable, credsVariable,
		VariableOf("version"), // ignored: it may name the release to install
	}
	for _, flag := range flags {
		known = append(known, VariableOf(flag))
	}
	for variable, given := range map[string]bool{ServerVariable: l.serverGiven, UserVariable: l.credentialCount() > 0} {
		if given || l.context != "" || os.Getenv(variable) != "" {
			continue
		}
		for _, entry := range os.Environ() {
			if name, value, _ := strings.Cut(entry, "="); value != "" && input.OneEditApart(name, variable) {
				return fmt.Errorf("unknown variable %s: did you mean %s? If not, unset it", name, variable)
			}
		}
	}
	return svc.CheckVariables(variablePrefix, known)
}

// applyEnvironment takes from the environment the credentials and TLS files that the command line has not set. The cluster secret
// gives full access, so it is taken only if there are no other credentials, including those in the server's URL, and never for a
// connection through a NATS hub. A client certificate counts as another credential only if it is on the command line.
func (l *login) applyEnvironment(server string) {
	if l.context != "" {
		return // a nats CLI context has its own credentials and TLS files
	}
	l.TLS.CA = cmp.Or(l.TLS.CA, os.Getenv(caFileVariable))
	if l.TLS.Cert != "" || l.TLS.Key != "" {
		return
	}
	l.TLS.Cert, l.TLS.Key = os.Getenv(certFileVariable), os.Getenv(keyFileVariable)
	switch {
	case l.credentialCount() > 0:
	case os.Getenv(UserVariable) != "":
		l.User = os.Getenv(UserVariable)
	case credentials.MatchString(server):
	case os.Getenv(credsVariable) != "":
		l.Hub.Creds = os.Getenv(credsVariable)
	case os.Getenv(nkeyFileVariable) != "":
		l.nkeyFile = os.Getenv(nkeyFileVariable)
	case os.Getenv(tokenFileVariable) != "":
		l.tokenFile = os.Getenv(tokenFileVariable)
	case os.Getenv(tokenCommandVariable) != "":
		l.tokenCommand = os.Getenv(tokenCommandVariable)
	case !l.Hub.OnHub():
		l.secretFile = os.Getenv(secretFileVariable)
	}
}

// ConnectionVariables returns the environment variables with which a kvorum that this command starts reaches the same cluster, as
// the same user. They have what the connection flags have given, except for secrets: a password, a token command, and a file
// that can be read only once.
func (s *Session) ConnectionVariables() (env []string) {
	variables := map[string]string{}
	for _, arg := range s.ConnectionArgs {
		switch flag, value, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "="); flag {
		case "token-command":
		case "server":
			variables[ServerVariable] = value
		case "user":
			variables[UserVariable] = value
		case "context", "inbox-prefix", "subject-prefix":
			variables[VariableOf(flag)] = value
		default: // the command may change its working directory
			path, err := filepath.Abs(value)
			if info, missing := os.Stat(path); err == nil && missing == nil && info.Mode().IsRegular() {
				variables[VariableOf(flag)] = path
			}
		}
	}
	if _, fromFile := s.Passwords.FromFile(); !fromFile || variables[VariableOf("password-file")] == "" {
		delete(variables, UserVariable)
	}
	// Empty the inherited variables that would take precedence.
	var overridden []string
	logins := []string{UserVariable, credsVariable, nkeyFileVariable, tokenFileVariable, tokenCommandVariable, secretFileVariable}
	if slices.ContainsFunc(append(logins, certFileVariable), func(name string) bool { return variables[name] != "" }) {
		overridden = logins
	}
	if variables[VariableOf("context")] != "" {
		overridden = append(overridden, ServerVariable)
	}
	for _, name := range overridden {
		if variables[name] == "" && os.Getenv(name) != "" {
			variables[name] = ""
		}
	}
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		env = append(env, name+"="+variables[name])
	}
	return env
}
