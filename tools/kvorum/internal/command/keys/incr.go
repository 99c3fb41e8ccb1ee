package keys

import (
	"context"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/internal/input/userinput"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command"
)

// IncrCommand returns kvorum incr.
func IncrCommand() *command.Command {
	return &command.Command{
		Name: "incr", Args: "KEY [AMOUNT]", Summary: "add to a counter", Least: 1, Most: 2,
		Example: "kvorum incr /stock/widgets 5\n" +
			"kvorum incr /stock/widgets -1",
		Details: "Adds AMOUNT, by default 1, to the key's value atomically, and prints the new value. A missing key counts as 0. The value\n" +
			"and the sum must be decimal integers of 64 bits. The key keeps its lease, or its TTL, which starts again.",
		Run: func(ctx context.Context, s *command.Session, args []string) (err error) {
			key, amount := args[0], int64(1)
			if len(args) == 2 {
				if amount, err = strconv.ParseInt(args[1], 10, 64); err != nil {
					return command.Usagef("AMOUNT %q: want a decimal integer of 64 bits", args[1])
				}
			}
			s.Warn(userinput.KeyWarning(key))
			c, err := s.Connect(ctx)
			if err != nil {
				return err
			}
			sum, err := c.Update(ctx, key, func(value []byte, exists bool) ([]byte, error) {
				if !exists {
					value = []byte("0")
				}
				return add(key, value, amount)
			}, client.KeepLease())
			if err != nil {
				return err // the error says whether the write may have taken effect
			}
			return s.Print(&kvpb.KeyValue{Key: []byte(key), Value: sum}, string(sum))
		},
	}
}

// add adds to the value of a counter, which may end with a line break.
func add(key string, value []byte, amount int64) ([]byte, error) {
	n, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSuffix(string(value), "\n"), "\r"), 10, 64)
	if err != nil {
		return nil, api.Errorf(api.KindBadRequest, "the value of %s is not a decimal integer of 64 bits: it begins with %.32q", command.KeyText(key), value)
	}
	if sum := n + amount; (sum > n) == (amount > 0) {
		return strconv.AppendInt(nil, sum, 10), nil
	}
	return nil, api.Errorf(api.KindBadRequest, "%s is %d, and adding %d would exceed 64 bits", command.KeyText(key), n, amount)
}
