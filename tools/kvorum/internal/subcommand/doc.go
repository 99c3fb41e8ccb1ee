// Package subcommand has what the commands of kvorum share: their definition (Command, Verb),
// and one run of a command (Session) with its global flags, login, connection and output.
//
// The commands themselves are in the packages below this one, which follow the groups of kvorum --help. Those packages import
// this package and never each other. Package cli lists and runs the commands.
package subcommand
