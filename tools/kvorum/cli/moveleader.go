package cli

import (
	"context"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

func moveLeaderCommand() *command {
	return &command{
		name: "move-leader", args: "NODE", summary: "transfer leadership to another node", least: 1, most: 1,
		example: "kvorum move-leader node-2",
		details: "Waits until NODE is the leader, and prints its name. Writes pause meanwhile, usually for milliseconds.\n" +
			"For the next 10 minutes, NODE does not hand over to a node with a higher --leader-priority.",
		run: connected(func(ctx context.Context, s *session, c *client.Client, args []string) error {
			if err := c.MoveLeader(ctx, args[0]); err != nil {
				return err
			}
			return s.print(&kvpb.MoveLeaderResponse{Leader: args[0]}, args[0])
		}),
	}
}
