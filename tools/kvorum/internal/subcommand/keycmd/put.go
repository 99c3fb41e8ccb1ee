package keycmd

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// PutCommand returns kvorum put.
func PutCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	ifRevision := fs.Int64("if-revision", 0, "write only if the key's mod revision is `N`; 0: only if the key does not exist")
	prev := fs.Bool("prev", false, "print the previous value, if there was one")
	ttl := fs.Duration("ttl", 0, "expire the key `DURATION` after its last write, such as 5s")
	lease := fs.String("lease", "", "attach the key to the lease `ID`, 16 hex digits")
	id := fs.String("id", "", "idempotency key: repeating the command with it writes only once")
	return &subcommand.Command{
		Name: "put", Alias: "set", Args: "KEY [VALUE]", Summary: "write a key", Least: 1, Most: 2, Flags: fs,
		Example: "kvorum put /db/primary 10.0.0.6\n" +
			"kvorum put --if-revision 0 /leader server-3\n" +
			"kvorum put /app/config <config.json",
		Details: "If VALUE is -, or is omitted while stdin is a file or a pipe, the value is read from stdin unchanged. A value\n" +
			"that begins with - and is not a number must follow --.\n\n" +
			"Prints the revision of the write, or with --prev the previous value. Exit code 3 if --if-revision fails.",
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			value, err := readValue(s, ctx, args)
			if err != nil {
				return err
			}
			opts, err := subcommand.WriteOptions(fs.Changed("if-revision"), *ifRevision, *prev, *id)
			if err != nil {
				return err
			}
			if *ttl < 0 || (fs.Changed("ttl") && *ttl == 0) {
				return subcommand.Usagef("--ttl %s: want more than 0", *ttl)
			}
			opts = append(opts, client.WithTTL(*ttl))
			if *lease != "" {
				id, err := subcommand.LeaseID(*lease)
				if err != nil {
					return err
				}
				opts = append(opts, client.WithLease(id))
			}
			s.Warn(input.KeyWarning(args[0]))
			c, err := s.Connect(ctx)
			if err != nil {
				return err
			}
			res, err := c.Put(ctx, args[0], value, opts...)
			if err != nil {
				return err
			}
			if *prev && res.Omitted {
				kvs, err := readPrevious(ctx, c, client.Key(args[0]), res.Revision)
				if err != nil {
					return err
				}
				if len(kvs) > 0 {
					res.Prev = &kvs[0]
				}
			}
			return printPut(s, res, *prev)
		},
	}
}

// readValue returns the value to put: the argument VALUE, or else the content of stdin.
func readValue(s *subcommand.Session, ctx context.Context, args []string) ([]byte, error) {
	if len(args) > 1 {
		return s.Argument(ctx, args[1], api.RequestBytesCeiling)
	}
	stdin, ok := s.In.(*os.File)
	if !ok {
		return nil, errNoValue
	}
	info, err := stdin.Stat()
	switch {
	case err != nil:
		return nil, errNoValue
	case info.Mode().IsRegular():
		// Inside a shell loop that reads from a file, stdin is the rest of that file, which is not meant as the value.
		if at, err := stdin.Seek(0, io.SeekCurrent); err != nil || at > 0 {
			return nil, subcommand.Usagef("VALUE is missing, and stdin has been partly read: pass VALUE, or - for the rest of stdin")
		}
		return s.Argument(ctx, "-", api.RequestBytesCeiling)
	case info.Mode()&(os.ModeNamedPipe|os.ModeSocket) == 0:
		return nil, errNoValue
	}
	fmt.Fprintln(s.Err, "kvorum: no VALUE argument: reading the value from stdin until EOF")
	value, err := s.Argument(ctx, "-", api.RequestBytesCeiling)
	if err == nil && len(value) == 0 {
		return nil, subcommand.Usagef("VALUE is missing, and stdin is empty: pass VALUE, or '' or - for an empty value")
	}
	return value, err
}

var errNoValue = subcommand.Usagef("VALUE is missing, and stdin is neither a file nor a pipe: usage: kvorum put KEY VALUE")

func printPut(s *subcommand.Session, res *client.PutResult, prev bool) error {
	switch {
	case s.Output == "json":
		m := &kvpb.PutResponse{Revision: res.Revision, Kv: res.KV.Proto()}
		if res.Prev != nil {
			m.PrevKv = res.Prev.Proto()
		}
		return s.JSON(m)
	case s.Output == "table" && prev && res.Prev != nil:
		return s.Table(subcommand.KVHeading, []string{s.KVRow(*res.Prev)})
	case !prev:
		_, err := fmt.Fprintln(s.Out, res.Revision)
		return err
	case res.Prev == nil:
		return nil
	}
	return s.PrintValue(res.Prev.Value)
}
