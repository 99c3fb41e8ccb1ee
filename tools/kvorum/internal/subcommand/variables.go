package subcommand

import (
	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/tools/kvorum/internal/envvar"
)

// VariableFlags adds the flags of commands that turn keys into variables.
func VariableFlags(fs *pflag.FlagSet, rules *envvar.Rules) {
	fs.BoolVar(&rules.KeepCase, "keep-case", false, "do not convert the names of variables to upper case")
	fs.StringSliceVar(&rules.Allowed, "allow-variable", nil, "let a key set the protected variable `NAME`, such as PATH; repeatable")
}
