package cli

import "github.com/spf13/pflag"

// ValueFlags returns the flags that take a value, by command, and the global ones for "".
func ValueFlags() map[string][]string {
	sets := map[string]*pflag.FlagSet{"": new(session).globalFlags("")}
	for _, c := range commands() {
		sets[c.name] = flagSet()
		sets[c.name].AddFlagSet(c.flags)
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
