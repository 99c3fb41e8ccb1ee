package cli

import "github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"

// Exit codes.
const (
	ExitOK    = subcommand.ExitOK
	ExitError = subcommand.ExitError
	ExitUsage = subcommand.ExitUsage
	// ExitNo is the answer "no": the key, lease or user does not exist, or a condition
	// did not hold.
	ExitNo = subcommand.ExitNo
)

// Streams are the standard streams of a process: In, Out and Err.
type Streams = subcommand.Streams
