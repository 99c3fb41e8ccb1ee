package backupcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/svc/policy"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/migrate"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// importProgressEvery is how often an import of a bucket prints its progress.
const importProgressEvery = 2 * time.Second

// bucketImport has the flags of import nats-kv.
type bucketImport struct {
	source     jetStreamLogin
	onConflict string
	ephemeral  subcommand.EphemeralFilter
}

// flags adds the flags, and returns their names.
func (b *bucketImport) flags(fs *pflag.FlagSet) string {
	fs.StringVar(&b.onConflict, "on-conflict", string(migrate.Fail), "nats-kv: `policy` for keys that differ in Kvorum: fail, keep or overwrite")
	fs.BoolVar(&b.ephemeral.Include, "include-ephemeral", false, "nats-kv: also overwrite keys that were written in Kvorum with a lease or TTL")
	return "on-conflict include-ephemeral " + b.source.flags(fs, "source")
}

func (b *bucketImport) check(l etcdLogin, bucket []string) error {
	switch {
	case l.files.Given():
		return subcommand.Usagef("--cacert, --cert and --key apply only to etcd: use --source-ca-file, --source-cert-file and --source-key-file")
	case l.idle < 0:
		return subcommand.Usagef("--until-idle %v: want 0 or more", l.idle)
	case !slices.Contains([]migrate.ConflictPolicy{migrate.Fail, migrate.Keep, migrate.Overwrite}, migrate.ConflictPolicy(b.onConflict)):
		return subcommand.Usagef("--on-conflict %s: want fail, keep or overwrite", subcommand.Text(b.onConflict))
	}
	return b.source.check(bucket)
}

// options returns the options for importing a bucket. Its messages begin with prefix.
func (b *bucketImport) options(s *subcommand.Session, idle time.Duration, prefix string) migrate.ImportOptions {
	return migrate.ImportOptions{
		OnConflict: migrate.ConflictPolicy(b.onConflict), IncludeEphemeral: b.ephemeral.Include, UntilIdle: idle,
		Warn: func(text string) { s.Logf("%s%s", prefix, text) }, Progress: importProgress(s, prefix),
	}
}

// importBuckets copies the named JetStream bucket, or else all, into the cluster.
func importBuckets(ctx context.Context, s *subcommand.Session, b *bucketImport, l etcdLogin, url string, bucket []string) error {
	if err := b.check(l, bucket); err != nil {
		return err
	}
	nc, err := b.source.connect(ctx, s, url, "kvorum import")
	if err != nil {
		return err
	}
	defer nc.Close()
	if len(bucket) == 0 {
		return importAll(ctx, s, b, migrate.Account{Conn: nc, Domain: b.source.domain, Timeout: s.Timeout}, l.idle)
	}
	source, err := migrate.OpenImportSource(ctx, nc, b.source.domain, bucket[0], s.Timeout)
	if err != nil {
		return err
	}
	c, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	warnWithoutKeyValueAPI(ctx, s, c)
	r, err := migrate.Import(ctx, source, c, b.options(s, l.idle, ""))
	b.ephemeral.Skipped = int(r.Skipped)
	b.ephemeral.Report(s)
	if err != nil {
		return importFailure(ctx, r.Copied, err)
	}
	if err := printImport(s, r); err != nil || !r.Changed || l.idle != 0 {
		return err
	}
	s.Logf("%s", sourceChanged)
	return subcommand.ErrNo
}

// warnWithoutKeyValueAPI names the flag that a node lacks to serve the imported buckets to NATS clients. It is silent if the node
// does not report its settings, because the import itself does not need the flag.
func warnWithoutKeyValueAPI(ctx context.Context, s *subcommand.Session, c *client.Client) {
	ctx, cancel := context.WithTimeout(ctx, subcommand.SilentAfter)
	defer cancel()
	var status kvpb.StatusResponse
	if c.Call(ctx, api.SubjectStatus, &kvpb.StatusRequest{Diagnostics: true}, &status) != nil {
		return
	}
	for _, p := range status.GetDiagnostics().GetPolicies() {
		has := func(name string) bool {
			return slices.ContainsFunc(p.GetSettings(), func(set *kvpb.PolicySetting) bool { return set.GetName() == name && set.GetValue() != "" })
		}
		switch {
		case p.GetKind() != policy.Node:
		case !has(policy.NatsKV):
			s.Warn(`NATS clients will get "no responders" for these buckets: start all nodes with --nats-kv. ` +
				"Behind a hub, also give kvorum nats-config --nats-kv-domain")
		case has(policy.LeafListen) && !has(policy.NatsKVDomain):
			s.Warn("clients behind a hub cannot reach these buckets: start all nodes with --nats-kv-domain kvorum")
		}
	}
}

const sourceChanged = "the source was written to during the import: stop its writers, and run the command again"

func importAll(ctx context.Context, s *subcommand.Session, b *bucketImport, source migrate.Account, idle time.Duration) error {
	c, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	warnWithoutKeyValueAPI(ctx, s, c)
	all, err := source.RunAll(ctx, c, func(bucket string) migrate.ImportOptions {
		if bucket == "" {
			return b.options(s, idle, "")
		}
		return b.options(s, idle, "bucket "+bucket+": ")
	})
	var copied, failed int64
	for _, o := range all {
		copied += o.Copied
		b.ephemeral.Skipped += int(o.Skipped)
	}
	b.ephemeral.Report(s)
	if err != nil {
		return importFailure(ctx, copied, err)
	}
	var incomplete error
	for _, o := range all {
		if o.Err != nil {
			failed++
			s.Logf("bucket %s: %v", o.Bucket, importFailure(ctx, o.Copied, o.Err))
			continue
		}
		if o.Changed {
			s.Logf("bucket %s: %s", o.Bucket, sourceChanged)
			incomplete = subcommand.ErrNo
		}
		if err := printImport(s, o.ImportResult); err != nil {
			return err
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d buckets were not imported completely", failed, len(all))
	}
	return incomplete
}

// importFailure adds advice on how to continue to an import's error.
func importFailure(ctx context.Context, copied int64, err error) error {
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("interrupted after %d entries: run the command again to continue", copied)
	case errors.Is(err, migrate.ErrConflict):
		return fmt.Errorf("%w. Use --on-conflict keep or --on-conflict overwrite", err)
	case copied > 0:
		return fmt.Errorf("%w (entries copied so far: %d; once this is fixed, run the command again to continue)", err, copied)
	}
	return err
}

func importProgress(s *subcommand.Session, prefix string) func(comparing bool, read, pending uint64) {
	printed := time.Now()
	return func(comparing bool, read, pending uint64) {
		if time.Since(printed) < importProgressEvery {
			return
		}
		printed = time.Now()
		step := "copying"
		if comparing {
			step = "comparing"
		}
		fmt.Fprintf(s.Err, "%s%s: %d of %d entries (%d%%)\n", prefix, step, read, read+pending, 100*read/(read+pending))
	}
}

func printImport(s *subcommand.Session, r migrate.ImportResult) error {
	if s.Output == "json" {
		return json.NewEncoder(s.Out).Encode(r)
	}
	line := fmt.Sprintf("bucket %s is imported up to revision %d of the source; entries copied: %d", r.Bucket, r.SourceRevision, r.Copied)
	for _, more := range []struct {
		what string
		n    int64
	}{{"already present", r.Present}, {"conflicting keys kept", r.Kept}, {"keys deleted", r.Deleted}} {
		if more.n > 0 {
			line += fmt.Sprintf(", %s: %d", more.what, more.n)
		}
	}
	return s.Print(nil, line)
}
