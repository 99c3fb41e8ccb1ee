// Package cli is the command line of kvorum: dispatch, help and completion.
// main.go lists the commands. Each has its own file below ../internal/subcommand,
// with its flags, its help and what it does. Commands use a
// cluster only through libs/client, like any user's program.
//
// Scripts can rely on this: stdout has results and nothing else, errors and
// warnings are single lines on stderr, and the exit code is one of the Exit
// constants. JSON output has the forms of the protocol document, with one
// object per line.
//
// On a terminal, the output is for people: tables that fit, shortened values,
// and a question before everything is deleted. Control characters in keys and
// values never reach the terminal.
package cli
