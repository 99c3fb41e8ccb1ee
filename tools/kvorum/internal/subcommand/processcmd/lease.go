package processcmd

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/leaseinfo"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// LeaseCommand returns kvorum lease.
func LeaseCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	id := fs.String("id", "", "grant: use this `ID`, 16 hex digits, instead of a generated one")
	keys := fs.Bool("keys", false, "info: also print the attached keys")
	return subcommand.WithVerbs(&subcommand.Command{Name: "lease", Args: "[ARGUMENT...]", Summary: "manage leases", Flags: fs, Example: "kvorum lease grant 30s"}, "",
		subcommand.Verb{Name: "grant", Args: "TTL", Flags: "id", Summary: "create a lease that expires TTL, such as 5s, after its last renewal, and print its ID",
			Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
				return grantLease(ctx, s, args[0], *id)
			}},
		subcommand.Verb{Name: "revoke", Args: "ID", Flags: "note", Summary: "revoke a lease and print the number of deleted keys", Run: revokeLease},
		subcommand.Verb{Name: "keepalive", Args: "ID...", Summary: "renew leases once and print their remaining time; exit code 3 if one has expired", Run: keepAlive},
		subcommand.Verb{Name: "info", Args: "ID", Flags: "keys", Summary: "print the lease's TTL and remaining time",
			Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
				return leaseInfo(ctx, s, args[0], *keys)
			}},
		subcommand.Verb{Name: "list", Summary: "print the IDs of all leases", Run: subcommand.Connected(listLeases)})
}

func grantLease(ctx context.Context, s *subcommand.Session, ttl, id string) error {
	d, err := input.ParseFlagDuration(ttl)
	if err != nil || d%time.Millisecond != 0 {
		return subcommand.Usagef("invalid TTL %q: want a duration of whole milliseconds, such as 5s", ttl)
	}
	req := &kvpb.LeaseGrantRequest{TtlMillis: d.Milliseconds()}
	if id != "" {
		if req.Id, err = subcommand.LeaseID(id); err != nil {
			return err
		}
	}
	var resp kvpb.LeaseGrantResponse
	if err := s.Call(ctx, api.SubjectLeaseGrant, req, &resp); err != nil {
		return err
	}
	return s.Print(&resp, fmt.Sprintf("%016x", uint64(resp.GetId())))
}

func revokeLease(ctx context.Context, s *subcommand.Session, args []string) error {
	id, err := subcommand.LeaseID(args[0])
	if err != nil {
		return err
	}
	var resp kvpb.LeaseRevokeResponse
	if err := s.Call(ctx, api.SubjectLeaseRevoke, &kvpb.LeaseRevokeRequest{Id: id}, &resp); err != nil {
		return err
	}
	return s.Print(&resp, strconv.FormatInt(resp.GetDeleted(), 10))
}

func keepAlive(ctx context.Context, s *subcommand.Session, args []string) error {
	req := &kvpb.LeaseKeepAliveRequest{}
	for _, text := range args {
		id, err := subcommand.LeaseID(text)
		if err != nil {
			return err
		}
		req.Ids = append(req.Ids, id)
	}
	var resp kvpb.LeaseKeepAliveResponse
	if err := s.Call(ctx, api.SubjectLeaseKeepAlive, req, &resp); err != nil {
		return err
	}
	var lines []string
	var failed error
	for _, l := range resp.GetLeases() {
		line := fmt.Sprintf("%016x %s", uint64(l.GetId()), duration(l.GetLeftMillis()))
		if l.GetError() != "" {
			line = fmt.Sprintf("%016x %s", uint64(l.GetId()), l.GetError())
			failed = subcommand.ErrNo
		}
		lines = append(lines, line)
	}
	if err := s.Print(&resp, lines...); err != nil {
		return err
	}
	return failed
}

func leaseInfo(ctx context.Context, s *subcommand.Session, text string, keys bool) error {
	id, err := subcommand.LeaseID(text)
	if err != nil {
		return err
	}
	call := func(req *kvpb.LeaseInfoRequest, resp *kvpb.LeaseInfoResponse) error {
		return s.Call(ctx, api.SubjectLeaseInfo, req, resp)
	}
	resp, err := leaseinfo.Read(call, id, keys, math.MaxInt)
	if err != nil {
		return err
	}
	lines := []string{fmt.Sprintf("%016x ttl %s left %s", uint64(id), duration(resp.GetTtlMillis()), duration(resp.GetLeftMillis()))}
	for _, k := range resp.GetKeys() {
		lines = append(lines, subcommand.KeyText(string(k)))
	}
	return s.Print(resp, lines...)
}

func listLeases(ctx context.Context, s *subcommand.Session, c *client.Client, _ []string) error {
	return subcommand.Each(c.Leases(ctx), 0, func(id int64) error {
		return s.Print(&kvpb.LeaseState{Id: id}, fmt.Sprintf("%016x", uint64(id)))
	})
}

func duration(millis int64) time.Duration { return time.Duration(millis) * time.Millisecond }
