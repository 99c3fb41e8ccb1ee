package cli

import "github.com/kvorum/kvorum/tools/kvorum/internal/command"

// Exit codes.
const (
	ExitOK    = command.ExitOK
	ExitError = command.ExitError
	ExitUsage = command.ExitUsage
	// ExitNo is the answer "no": the key, lease or user does not exist, or a condition
	// did not hold.
	ExitNo = command.ExitNo
)

// Streams are the standard streams of a process: In, Out and Err.
type Streams = command.Streams
