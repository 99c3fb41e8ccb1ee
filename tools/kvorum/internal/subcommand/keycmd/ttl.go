package keycmd

import (
	"context"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// TTLCommand returns kvorum ttl.
func TTLCommand() *subcommand.Command {
	return &subcommand.Command{
		Name: "ttl", Args: "KEY", Summary: "show the time until a key expires", Least: 1, Most: 1,
		Example: "kvorum ttl /beat/web-1",
		Details: "Prints what is left of the key's TTL or lease, such as 4.2s, or \"never\", in JSON null. Exit code 3 if the key does not exist.",
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			if args[0] == "" {
				return subcommand.Usagef("KEY is empty")
			}
			var timer kvpb.LeaseInfoResponse
			if err := s.Call(ctx, api.SubjectLeaseInfo, &kvpb.LeaseInfoRequest{Key: []byte(args[0])}, &timer); err != nil {
				return err
			}
			if timer.TtlMillis == 0 {
				return printNever(s, &timer)
			}
			return s.Print(&timer, (time.Duration(timer.LeftMillis) * time.Millisecond).String())
		},
	}
}

// printNever prints the result for a key that never expires. In JSON, it replaces the reply's "0s" with null, because "0s" would
// mean that the key is about to expire.
func printNever(s *subcommand.Session, timer *kvpb.LeaseInfoResponse) error {
	if s.Output != "json" {
		return s.Print(nil, "never")
	}
	line, err := kvjson.Marshal(timer)
	if err != nil {
		return err
	}
	return s.Print(nil, strings.Replace(string(line), `"left":"0s"`, `"left":null`, 1))
}
