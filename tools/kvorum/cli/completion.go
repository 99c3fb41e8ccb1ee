package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/pflag"
)

func completionCommand(commands func() []*command) *command {
	script := func(generate func(*session, []*command) string) runFunc {
		return func(_ context.Context, s *session, _ []string) error {
			_, err := fmt.Fprint(s.Out, generate(s, commands()))
			return err
		}
	}
	return verbs(&command{name: "completion", summary: "print a shell completion script", example: "kvorum completion bash"},
		"\nRun the line of your shell to install its script.",
		verb{"bash", "", "", "echo 'source <(kvorum completion bash)' >>~/.bashrc; source <(kvorum completion bash)", script(bashScript)},
		verb{"zsh", "", "", "echo 'source <(kvorum completion zsh)' >>~/.zshrc; source <(kvorum completion zsh)", script(zshScript)},
		verb{"fish", "", "", "kvorum completion fish >~/.config/fish/completions/kvorum.fish", script(fishScript)})
}

// services are the other programs. Their flags are those that they tell of themselves, when
// somebody wants them completed.
const services = "kvorum-node kvorum-watch kvorum-etcd kvorum-console"

// word is something that can be completed, and what it is.
type word struct{ text, about string }

// flagWords are the flags of a command, or those of all for nil.
func flagWords(s *session, c *command) (words []word) {
	add := func(f *pflag.Flag) {
		_, usage := pflag.UnquoteUsage(f)
		words = append(words, word{"--" + f.Name, usage})
	}
	if c != nil && c.flags != nil {
		c.flags.VisitAll(add)
	}
	if c == nil || !c.local {
		s.globalFlags("").VisitAll(add)
	}
	if c == nil {
		words = append(words, word{"--version", "print the version"})
	}
	return append(words, word{"--help", "show help"})
}

// takesFiles tells whether files are arguments of a command: what it runs, and for that.
func takesFiles(c *command) bool {
	return strings.Contains(c.args, "COMMAND") || strings.Contains(c.args, "FILE") || strings.Contains(c.args, "DIR") || strings.Contains(c.args, "SOURCE")
}

// argumentWords are what the first argument of a command can be, where its usage lists
// that.
func argumentWords(c *command) (words []word) {
	first, _, _ := strings.Cut(c.args, " ")
	if list := strings.Split(first, "|"); len(list) > 1 {
		for _, w := range list {
			words = append(words, word{w, ""})
		}
	}
	return words
}

func commandWords(commands []*command) (words []word) {
	for _, c := range commands {
		if words = append(words, word{c.name, c.summary}); c.alias != "" {
			words = append(words, word{c.alias, c.summary})
		}
	}
	return append(words, word{"help", "show the help of a command"})
}

func texts(words []word) string {
	var list []string
	for _, w := range words {
		list = append(list, w.text)
	}
	return strings.Join(list, " ")
}

func bashScript(s *session, commands []*command) string {
	var b strings.Builder
	fmt.Fprintf(&b, `_kvorum() {
  local cur=${COMP_WORDS[COMP_CWORD]} words=%q w
  for w in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    case $w in
`, texts(commandWords(commands))+" "+texts(flagWords(s, nil)))
	for _, c := range commands {
		files := ""
		if takesFiles(c) {
			files = "compopt -o default; "
		}
		fmt.Fprintf(&b, "    %s) words=%q; %sbreak ;;\n", c.names(), strings.TrimSpace(texts(argumentWords(c))+" "+texts(flagWords(s, c))), files)
	}
	fmt.Fprintf(&b, `    help) words=%q; break ;;
    esac
  done
  COMPREPLY=($(compgen -W "$words" -- "$cur"))
}
complete -F _kvorum kvorum
_kvorum_service() {
  local cur=${COMP_WORDS[COMP_CWORD]} restore=
  [[ ${COMP_WORDS[1]} == restore ]] && restore=restore
  [[ $cur == -* ]] && COMPREPLY=($(compgen -W "$("$1" $restore --help 2>/dev/null | sed -n 's/^ *\(--[a-z-]*\).*/\1/p')" -- "$cur"))
}
complete -o default -F _kvorum_service %s
`, texts(commandWords(commands)), services)
	return b.String()
}

func zshScript(s *session, commands []*command) string {
	var b strings.Builder
	list := func(words []word) string {
		var quoted []string
		for _, w := range words {
			text := w.text
			if w.about != "" {
				text += ":" + w.about
			}
			quoted = append(quoted, "'"+strings.ReplaceAll(text, "'", `'\''`)+"'")
		}
		return strings.Join(quoted, " ")
	}
	fmt.Fprintf(&b, "#compdef kvorum "+services+"\n_kvorum() {\n  local w\n  local -a items=(%s)\n  for w in ${words[2,CURRENT-1]}; do\n    case $w in\n",
		list(append(commandWords(commands), flagWords(s, nil)...)))
	for _, c := range commands {
		files := ""
		if takesFiles(c) {
			files = "_files; "
		}
		fmt.Fprintf(&b, "    %s) items=(%s); %sbreak ;;\n", c.names(), list(append(argumentWords(c), flagWords(s, c)...)), files)
	}
	fmt.Fprintf(&b, "    help) items=(%s); break ;;\n    esac\n  done\n  _describe kvorum items\n}\n", list(commandWords(commands)))
	return b.String() + "(( $+functions[compdef] )) || { autoload -Uz compinit; compinit }\ncompdef _kvorum kvorum\ncompdef _gnu_generic " + services + "\n" +
		// As a file in $fpath, all of this is read at the first completion, as its function.
		"if [[ ${funcstack[1]} == _kvorum ]]; then\n  if [[ $service == kvorum ]]; then _kvorum; else _gnu_generic; fi\nfi\n"
}

func fishScript(s *session, commands []*command) string {
	var b strings.Builder
	quote := strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace
	line := func(when string, w word) {
		flag := "-a '" + w.text + "'"
		if name, ok := strings.CutPrefix(w.text, "--"); ok {
			flag = "-l " + name
		}
		fmt.Fprintf(&b, "complete -c kvorum -n '%s' %s -d '%s'\n", when, flag, quote(w.about))
	}
	var files []string
	for _, c := range commands {
		if takesFiles(c) {
			files = append(files, c.name)
		}
	}
	fmt.Fprintf(&b, "complete -c kvorum -f -n 'not __fish_seen_subcommand_from %s'\n", strings.Join(files, " "))
	for _, w := range append(commandWords(commands), flagWords(s, nil)...) {
		line("__fish_use_subcommand", w)
	}
	for _, c := range commands {
		when := "__fish_seen_subcommand_from " + strings.ReplaceAll(c.names(), "|", " ")
		for _, w := range append(argumentWords(c), flagWords(s, c)...) {
			line(when, w)
		}
	}
	fmt.Fprintf(&b, `for program in %s
  complete -c $program -n 'string match -q -- "-*" (commandline -ct)' -f -a "($program --help 2>/dev/null | string replace -rf '^ +(--[a-z-]+)\S*( \S+)? +(.*)' '\$1\t\$3')"
end
`, services)
	return b.String()
}
