package input

import "github.com/spf13/pflag"

// FormatFlags is like fs.FlagUsages, but does not append [=true|false] to boolean flags.
func FormatFlags(fs *pflag.FlagSet) string {
	shown := pflag.NewFlagSet("", pflag.ContinueOnError)
	shown.SortFlags = false
	fs.VisitAll(func(f *pflag.Flag) {
		clone := *f
		if f.Value.Type() == "bool" {
			clone.Value = struct{ pflag.Value }{f.Value} // hides the method IsBoolFlag, for which pflag appends [=true|false]
		}
		shown.AddFlag(&clone)
	})
	return shown.FlagUsages()
}
