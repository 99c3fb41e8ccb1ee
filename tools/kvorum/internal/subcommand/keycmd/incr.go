package keycmd

import (
	"context"
	"strconv"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// IncrCommand returns kvorum incr.
func IncrCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	bound := fs.Int64("bound", 0, "refuse a sum below `N` if AMOUNT is negative, or above N if it is positive")
	ttl := fs.Duration("ttl", 0, "expire the key after `DURATION`, unless it has a TTL or a lease already")
	renew := fs.Bool("renew", false, "with --ttl: replace the key's TTL or lease, as put --ttl does")
	id := fs.String("id", "", "idempotency key: repeating the command with it adds only once, and prints the same sum")
	return &subcommand.Command{
		Name: "incr", Args: "KEY [AMOUNT]", Summary: "add to a counter", Least: 1, Most: 2, Flags: fs,
		Example: "kvorum incr /stock/widgets 5\n" +
			"kvorum incr /stock/widgets -1 --bound 0\n" +
			"kvorum incr /rate/alice --bound 100 --ttl 1m",
		Details: "Adds AMOUNT, by default 1, to the key's value atomically, and prints the new value. A missing key counts as 0. The value\n" +
			"and the sum must be decimal integers of 64 bits. The key expires when it would have without the addition. Before\n" +
			"cluster version 11, each addition starts its TTL again.\n\n" +
			"Exit code 3 if the sum would cross --bound.",
		Run: func(ctx context.Context, s *subcommand.Session, args []string) (err error) {
			key, amount := args[0], int64(1)
			if len(args) == 2 {
				if amount, err = strconv.ParseInt(args[1], 10, 64); err != nil {
					return subcommand.Usagef("AMOUNT %q: want a decimal integer of 64 bits", args[1])
				}
			}
			var opts []client.WriteOption
			if *id != "" {
				opts = append(opts, client.MsgID(*id))
			}
			if fs.Changed("bound") {
				opts = append(opts, client.WithBound(*bound))
			}
			switch {
			case *ttl < 0 || (fs.Changed("ttl") && *ttl == 0):
				return subcommand.Usagef("--ttl %s: want more than 0", *ttl)
			case *renew && *ttl == 0:
				return subcommand.Usagef("--renew needs --ttl")
			case *renew:
				opts = append(opts, client.RenewTTL(*ttl))
			case *ttl > 0:
				opts = append(opts, client.WithTTL(*ttl))
			}
			s.Warn(input.KeyWarning(key))
			c, err := s.Connect(ctx)
			if err != nil {
				return err
			}
			sum, err := c.Add(ctx, key, amount, opts...)
			if err != nil {
				return err // the error says whether the write may have taken effect
			}
			value := strconv.FormatInt(sum, 10)
			return s.Print(&kvpb.KeyValue{Key: []byte(key), Value: []byte(value)}, value)
		},
	}
}
