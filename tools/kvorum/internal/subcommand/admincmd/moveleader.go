package admincmd

import (
	"context"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// MoveLeaderCommand returns kvorum move-leader.
func MoveLeaderCommand() *subcommand.Command {
	return &subcommand.Command{
		Name: "move-leader", Args: "NODE", Summary: "transfer leadership to another node", Least: 1, Most: 1,
		Example: "kvorum move-leader node-2",
		Details: "Waits until NODE is the leader, and prints its name. Writes pause meanwhile, usually for milliseconds.\n" +
			"For the next 10 minutes, NODE does not hand over to a node with a higher --leader-priority.",
		Run: subcommand.Connected(func(ctx context.Context, s *subcommand.Session, c *client.Client, args []string) error {
			if err := c.MoveLeader(ctx, args[0]); err != nil {
				return err
			}
			return s.Print(&kvpb.MoveLeaderResponse{Leader: args[0]}, args[0])
		}),
	}
}
