package cli

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/internal/input/flagvalue"
	"github.com/kvorum/kvorum/internal/protocol/leaseinfo"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

func leaseCommand() *command {
	fs := flagSet()
	id := fs.String("id", "", "grant: use this `ID`, 16 hex digits, instead of a generated one")
	keys := fs.Bool("keys", false, "info: also print the attached keys")
	return verbs(&command{name: "lease", args: "[ARGUMENT...]", summary: "manage leases", flags: fs, lenient: true, example: "kvorum lease grant 30s"}, "",
		verb{"grant", "TTL", "id", "create a lease that expires TTL, such as 5s, after its last renewal, and print its ID",
			func(ctx context.Context, s *session, args []string) error { return grantLease(ctx, s, args[0], *id) }},
		verb{"revoke", "ID", "note", "revoke a lease and print the number of deleted keys", revokeLease},
		verb{"keepalive", "ID...", "", "renew leases once and print their remaining time; exit code 3 if one has expired", keepAlive},
		verb{"info", "ID", "keys", "print the lease's TTL and remaining time",
			func(ctx context.Context, s *session, args []string) error { return leaseInfo(ctx, s, args[0], *keys) }},
		verb{"list", "", "", "print the IDs of all leases", connected(listLeases)})
}

func grantLease(ctx context.Context, s *session, ttl, id string) error {
	d, err := flagvalue.ParseDuration(ttl)
	if err != nil || d%time.Millisecond != 0 {
		return usagef("invalid TTL %q: want a duration of whole milliseconds, such as 5s", ttl)
	}
	req := &kvpb.LeaseGrantRequest{TtlMillis: d.Milliseconds()}
	if id != "" {
		if req.Id, err = leaseID(id); err != nil {
			return err
		}
	}
	var resp kvpb.LeaseGrantResponse
	if err := s.call(ctx, api.SubjectLeaseGrant, req, &resp); err != nil {
		return err
	}
	return s.print(&resp, fmt.Sprintf("%016x", uint64(resp.GetId())))
}

func revokeLease(ctx context.Context, s *session, args []string) error {
	id, err := leaseID(args[0])
	if err != nil {
		return err
	}
	var resp kvpb.LeaseRevokeResponse
	if err := s.call(ctx, api.SubjectLeaseRevoke, &kvpb.LeaseRevokeRequest{Id: id}, &resp); err != nil {
		return err
	}
	return s.print(&resp, strconv.FormatInt(resp.GetDeleted(), 10))
}

func keepAlive(ctx context.Context, s *session, args []string) error {
	req := &kvpb.LeaseKeepAliveRequest{}
	for _, text := range args {
		id, err := leaseID(text)
		if err != nil {
			return err
		}
		req.Ids = append(req.Ids, id)
	}
	var resp kvpb.LeaseKeepAliveResponse
	if err := s.call(ctx, api.SubjectLeaseKeepAlive, req, &resp); err != nil {
		return err
	}
	var lines []string
	var failed error
	for _, l := range resp.GetLeases() {
		line := fmt.Sprintf("%016x %s", uint64(l.GetId()), duration(l.GetLeftMillis()))
		if l.GetError() != "" {
			line = fmt.Sprintf("%016x %s", uint64(l.GetId()), l.GetError())
			failed = errNo
		}
		lines = append(lines, line)
	}
	if err := s.print(&resp, lines...); err != nil {
		return err
	}
	return failed
}

func leaseInfo(ctx context.Context, s *session, text string, keys bool) error {
	id, err := leaseID(text)
	if err != nil {
		return err
	}
	call := func(req *kvpb.LeaseInfoRequest, resp *kvpb.LeaseInfoResponse) error {
		return s.call(ctx, api.SubjectLeaseInfo, req, resp)
	}
	resp, err := leaseinfo.Read(call, id, keys, math.MaxInt)
	if err != nil {
		return err
	}
	lines := []string{fmt.Sprintf("%016x ttl %s left %s", uint64(id), duration(resp.GetTtlMillis()), duration(resp.GetLeftMillis()))}
	for _, k := range resp.GetKeys() {
		lines = append(lines, keyText(string(k)))
	}
	return s.print(resp, lines...)
}

func listLeases(ctx context.Context, s *session, c *client.Client, _ []string) error {
	return each(c.Leases(ctx), 0, func(id int64) error {
		return s.print(&kvpb.LeaseState{Id: id}, fmt.Sprintf("%016x", uint64(id)))
	})
}

func duration(millis int64) time.Duration { return time.Duration(millis) * time.Millisecond }
