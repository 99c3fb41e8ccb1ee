package svc

import (
	"regexp"
	"strings"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/svc/internal/redact"
)

// RedactURLs returns a comma-separated list of addresses without credentials, for logs and
// messages. The addresses need not be valid.
func RedactURLs(list string) string { return redact.URLs(list) }

// RedactText removes the credentials of URLs from a message that quotes a command line.
func RedactText(message string) string { return redact.Text(message) }

// plainAddress matches the names of flags whose addresses are logged and published.
var plainAddress = regexp.MustCompile(`listen$|advertise|^routes$|^peers$|origins$`)

// memberName matches the names in --peers, which may contain "@".
var memberName = regexp.MustCompile(`(^|,)[^,=:]*=`)

// checkAddresses rejects credentials in the address flags that accept none, before other code can quote them in a message.
func checkAddresses(fs *pflag.FlagSet) (err error) {
	fs.VisitAll(func(f *pflag.Flag) {
		value := f.Value.String()
		if f.Name == "peers" {
			value = memberName.ReplaceAllString(value, "")
		}
		if plainAddress.MatchString(f.Name) && strings.Contains(value, "@") {
			err = Usagef("--%s takes no user name, password or token: remove the part before the host", f.Name)
		}
	})
	return err
}
