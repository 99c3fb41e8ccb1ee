package cli

import (
	"context"
	"fmt"
	"strconv"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func compactCommand() *command {
	fs := flagSet()
	physical := fs.Bool("physical", false, "wait until the space can be reused")
	return &command{
		name: "compact", args: "REVISION", summary: "discard history before a revision", least: 1, most: 1, flags: fs,
		example: "kvorum compact 1000",
		details: "REVISION itself stays readable. Prints the compacted revision.",
		run: func(ctx context.Context, s *session, args []string) error {
			revision, err := strconv.ParseInt(args[0], 10, 64)
			if err != nil || revision < 1 {
				return usagef("REVISION %s: want a number of 1 or more", args[0])
			}
			c, err := s.connect(ctx)
			if err != nil {
				return err
			}
			at, err := c.Compact(ctx, revision, *physical)
			if err != nil {
				return err
			}
			return s.print(&kvpb.CompactResponse{Compacted: at}, fmt.Sprint(at))
		},
	}
}
