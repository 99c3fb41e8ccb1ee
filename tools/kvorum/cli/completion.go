package cli

import (
	"context"
	"fmt"

	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

func completionCommand() *subcommand.Command {
	script := func(text string) subcommand.RunFunc {
		return func(_ context.Context, s *subcommand.Session, _ []string) error {
			_, err := fmt.Fprint(s.Out, text)
			return err
		}
	}
	return subcommand.WithVerbs(&subcommand.Command{Name: "completion", Summary: "print a shell completion script",
		Example: "kvorum completion fish >~/.config/fish/completions/kvorum.fish"},
		"\nFor bash, add this line to ~/.bashrc; for zsh, its equivalent to ~/.zshrc:\n  source <(kvorum completion bash)\n\n"+
			"Keys, nodes, users and roles come from the cluster that the command line or the environment names. Completion\n"+
			"never asks for a password, waits up to two seconds, and offers about 500 keys.",
		subcommand.Verb{Name: "bash", Summary: "print the script for bash", Run: script(bashScript)},
		subcommand.Verb{Name: "zsh", Summary: "print the script for zsh", Run: script(zshScript)},
		subcommand.Verb{Name: "fish", Summary: "print the script for fish", Run: script(fishScript)})
}

// services are Kvorum's other programs. The completion scripts take these programs' flags from their --help output.
const services = "kvorum-node kvorum-watch kvorum-etcd kvorum-console"

// The scripts get their candidates from "kvorum __complete": see complete. eval expands an alias or a ~ in the program's name.
const bashScript = `_kvorum() {
  local out
  COMPREPLY=()
  if ! out=$(eval "$1" __complete '"${COMP_LINE:0:COMP_POINT}"' '"$2"' 2>/dev/null </dev/null); then
    compopt -o default
  elif [[ $out ]]; then
    local line
    while IFS= read -r line; do COMPREPLY+=("$line"); done <<<"$out"
    if [[ $out == */ ]]; then compopt -o nospace; fi
  fi
}
complete -F _kvorum kvorum
_kvorum_service() {
  local cur=${COMP_WORDS[COMP_CWORD]} restore=
  [[ ${COMP_WORDS[1]} == restore ]] && restore=restore
  [[ $cur == -* ]] && COMPREPLY=($(compgen -W "$("$1" $restore --help 2>/dev/null | sed -n 's/^ *\(--[a-z-]*\).*/\1/p')" -- "$cur"))
}
complete -o default -F _kvorum_service ` + services + "\n"

// If zshScript is installed as a file in $fpath, zsh runs the whole file as the completion function at the first completion. The
// script's last lines handle that case.
const zshScript = "#compdef kvorum " + services + `
_kvorum() {
  local out line typed="${words[1,CURRENT-1]} $QIPREFIX$PREFIX"
  local -a items folders
  out=$(eval "$words[1]" __complete '"$typed"' 2>/dev/null </dev/null) || { _files; return }
  for line in ${(f)out}; do
    line=${${${line//\\/\\\\}//:/\\:}/$'\t'/:}
    if [[ $line == */ ]]; then folders+=("$line"); else items+=("$line"); fi
  done
  _describe kvorum items -- folders -S ''
}
(( $+functions[compdef] )) || { autoload -Uz compinit; compinit }
compdef _kvorum kvorum
compdef _gnu_generic ` + services + `
if [[ ${funcstack[1]} == _kvorum ]]; then
  if [[ $service == kvorum ]]; then _kvorum; else _gnu_generic; fi
fi
`

const fishScript = `function __kvorum_complete
  set -l typed (commandline -cp)
  set -l program (commandline -opc)[1]
  eval $program __complete '"$typed"' 2>/dev/null </dev/null
  or __fish_complete_path (commandline -ct)
end
complete -c kvorum -f -a '(__kvorum_complete)'
for program in ` + services + `
  complete -c $program -n 'string match -q -- "-*" (commandline -ct)' -f -a "($program --help 2>/dev/null | string replace -rf '^ +(--[a-z-]+)\S*( \S+)? +(.*)' '\$1\t\$3')"
end
`
