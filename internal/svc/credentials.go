package svc

import (
	"regexp"
	"strings"

	"github.com/spf13/pflag"
)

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
