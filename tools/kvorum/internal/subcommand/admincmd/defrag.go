package admincmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// DefragCommand returns kvorum defrag.
func DefragCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	compact := fs.Bool("compact", false, "first discard all history, so that everything deleted or purged so far is reclaimed")
	return &subcommand.Command{
		Name: "defrag", Args: "[NODE]...", Summary: "reclaim disk space", Most: 1000, Flags: fs,
		Example: "kvorum defrag\n" +
			"kvorum defrag --compact node-2",
		Details: "Defragments NODE, or all nodes one at a time, and prints the resulting size of the state. It can take minutes;\n" +
			"reads and writes continue. Compact first: only the space of compacted revisions is reclaimed. Nodes also\n" +
			"defragment automatically once a day. --compact needs a new revision, so it puts and deletes the key " + api.CompactionKey + ".\n" +
			"That write is accepted even when the disk is full.",
		Run: func(ctx context.Context, s *subcommand.Session, nodes []string) error {
			c, err := s.Connect(ctx)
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
					if m.GetName() != "" { // a member without a name is reserved for a node that has not started
						nodes = append(nodes, m.GetName())
					}
				}
			}
			var failed error
			for _, node := range nodes {
				bytes, err := c.Defragment(ctx, node)
				switch {
				case ctx.Err() != nil:
					return subcommand.ErrInterrupted
				case err != nil: // the node may be down, so continue with the others
					fmt.Fprintf(s.Err, "kvorum: %s: %s\n", node, subcommand.OneLine(noAnswer(node, err)))
					failed = subcommand.ExitCode(subcommand.ExitError)
					continue
				case s.Output == "json":
					err = s.JSON(&kvpb.DefragmentResponse{StateBytes: bytes})
				default:
					_, err = fmt.Fprintln(s.Out, node, subcommand.Size(bytes))
				}
				if err != nil {
					return err
				}
			}
			return failed
		},
	}
}

// compactAll creates a new revision and compacts up to it. The new revision is needed because a purge, or the removal of a
// retention rule, does not create one.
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
