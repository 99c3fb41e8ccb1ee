package subcommand

import (
	"context"
	"fmt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// Noted adds --note to a command that writes keys.
func Noted(c *Command) *Command {
	if c.Flags == nil {
		c.Flags = FlagSet()
	}
	note := c.Flags.String("note", "", fmt.Sprintf("store `TEXT` with the changes of keys, up to %d bytes; kvorum log shows it. Empty: no note", api.MaxNoteBytes))
	run := c.Run
	c.Run = func(ctx context.Context, s *Session, args []string) error {
		if err := api.CheckNote(*note); err != nil {
			return err
		}
		return run(client.WithNote(ctx, *note), s, args)
	}
	return c
}
