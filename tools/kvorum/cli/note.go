package cli

import (
	"context"
	"fmt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// noted adds --note to a command that writes keys.
func noted(c *command) *command {
	if c.flags == nil {
		c.flags = flagSet()
	}
	note := c.flags.String("note", "", fmt.Sprintf("store `TEXT` with the changes of keys, up to %d bytes; kvorum log shows it", api.MaxNoteBytes))
	run := c.run
	c.run = func(ctx context.Context, s *session, args []string) error {
		if err := api.CheckNote(*note); err != nil {
			return err
		}
		return run(client.WithNote(ctx, *note), s, args)
	}
	return c
}
