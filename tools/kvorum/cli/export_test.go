package cli

import (
	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// ValueFlags returns the flags that take a value, by command, and the global ones for "".
func ValueFlags() map[string][]string {
	sets := map[string]*pflag.FlagSet{"": new(subcommand.Session).GlobalFlags("")}
	for _, c := range commands() {
		sets[c.Name] = subcommand.FlagSet()
		sets[c.Name].AddFlagSet(c.Flags)
	}
	all := map[string][]string{}
	for name, fs := range sets {
		all[name] = nil
		fs.VisitAll(func(f *pflag.Flag) {
			if f.NoOptDefVal == "" {
				all[name] = append(all[name], "--"+f.Name)
			}
		})
	}
	return all
}
