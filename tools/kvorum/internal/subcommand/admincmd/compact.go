package admincmd

import (
	"context"
	"fmt"
	"strconv"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// CompactCommand returns kvorum compact.
func CompactCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	physical := fs.Bool("physical", false, "wait until the space can be reused")
	return &subcommand.Command{
		Name: "compact", Args: "REVISION", Summary: "discard history before a revision", Least: 1, Most: 1, Flags: fs,
		Example: "kvorum compact 1000",
		Details: "REVISION itself stays readable. Prints the compacted revision.",
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			revision, err := strconv.ParseInt(args[0], 10, 64)
			if err != nil || revision < 1 {
				return subcommand.Usagef("REVISION %s: want a number of 1 or more", args[0])
			}
			c, err := s.Connect(ctx)
			if err != nil {
				return err
			}
			at, err := c.Compact(ctx, revision, *physical)
			if err != nil {
				return err
			}
			return s.Print(&kvpb.CompactResponse{Compacted: at}, fmt.Sprint(at))
		},
	}
}
