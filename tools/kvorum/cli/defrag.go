package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

func defragCommand() *command {
	fs := flagSet()
	compact := fs.Bool("compact", false, "first discard all history, so that everything deleted or purged so far is reclaimed")
	return &command{
		name: "defrag", args: "[NODE]...", summary: "reclaim disk space", most: 1000, flags: fs,
		example: "kvorum defrag\n" +
			"kvorum defrag --compact node-2",
		details: "Defragments NODE, or all nodes one at a time, and prints the resulting size of the state. It can take minutes;\n" +
			"reads and writes continue. Compact first: only the space of compacted revisions is reclaimed. Nodes also\n" +
			"defragment automatically once a day. --compact puts and deletes the key " + api.CompactionKey + ", which works without space.",
		run: func(ctx context.Context, s *session, nodes []string) error {
			c, err := s.connect(ctx)
			if err == nil && *compact {
				err = compactAll(ctx, c)
			}
			if err != nil {
				return err
			}
			if len(nodes) == 0 {
				status, err := c.Status(ctx)
				if err != nil {
					return err
				}
				for _, m := range status.GetMembers() {
					if m.GetName() != "" { // else its place is kept for a node
						nodes = append(nodes, m.GetName())
					}
				}
			}
			var failed error
			for _, node := range nodes {
				bytes, err := c.Defragment(ctx, node)
				switch {
				case ctx.Err() != nil:
					return errInterrupted
				case err != nil: // it may be down, which does not concern the others
					fmt.Fprintf(s.Err, "kvorum: %s: %s\n", node, oneLine(noAnswer(node, err)))
					failed = exitCode(ExitError)
					continue
				case s.output == "json":
					err = s.json(&kvpb.DefragmentResponse{StateBytes: bytes})
				default:
					_, err = fmt.Fprintln(s.Out, node, size(bytes))
				}
				if err != nil {
					return err
				}
			}
			return failed
		},
	}
}

// compactAll compacts to a new revision: a purge or the removal of a rule creates none.
func compactAll(ctx context.Context, c *client.Client) error {
	if _, err := c.Put(ctx, api.CompactionKey, nil); err != nil {
		return err
	}
	deleted, err := c.Delete(ctx, api.CompactionKey)
	if err != nil {
		return err
	}
	if _, err = c.Compact(ctx, deleted.Revision, true); errors.Is(err, client.ErrCompacted) {
		return nil
	}
	return err
}
