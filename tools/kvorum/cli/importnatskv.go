package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/certs"
	"github.com/kvorum/kvorum/libs/svc"
	"github.com/kvorum/kvorum/tools/kvorum/internal/kvimport"
	"github.com/kvorum/kvorum/tools/kvorum/internal/natscontext"
)

// importProgressEvery is how often an import of a bucket prints its progress.
const importProgressEvery = 2 * time.Second

// bucketImport has the flags of import nats-kv. The source has its own credentials: those of the
// global flags and of the environment are Kvorum's, and must not reach another server.
type bucketImport struct {
	user, passwordFile, nkeyFile, creds string
	tls                                 certs.Files
	context, domain, onConflict         string
	ephemeral                           ephemeralFilter
}

func (b *bucketImport) flags(fs *pflag.FlagSet) {
	fs.StringVar(&b.onConflict, "on-conflict", string(kvimport.Fail), "nats-kv: `policy` for keys that differ in Kvorum: fail, keep or overwrite")
	fs.BoolVar(&b.ephemeral.include, "include-ephemeral", false, "nats-kv: also overwrite keys that were written in Kvorum with a lease or TTL")
	fs.StringVar(&b.user, "source-user", "", "nats-kv: authenticate to the source as `NAME[:PASSWORD]`")
	fs.StringVar(&b.passwordFile, "source-password-file", "", "nats-kv: `file` with that user's password")
	fs.StringVar(&b.nkeyFile, "source-nkey-file", "", "nats-kv: `file` with an nkey for the source")
	fs.StringVar(&b.creds, "source-creds", "", "nats-kv: NATS credentials `file` for the source")
	fs.StringVar(&b.tls.CA, "source-ca-file", "", "nats-kv: `file` with the CA certificate of the source")
	fs.StringVar(&b.tls.Cert, "source-cert-file", "", "nats-kv: `file` with a client certificate for the source")
	fs.StringVar(&b.tls.Key, "source-key-file", "", "nats-kv: `file` with the key of that certificate")
	fs.StringVar(&b.context, "source-context", "", "nats-kv: take credentials and certificates for the source from the nats CLI context with this `name`")
	fs.StringVar(&b.domain, "source-domain", "", "nats-kv: JetStream domain `name` of the source")
}

func (b *bucketImport) check(l etcdLogin, bucket string) error {
	logins := slices.DeleteFunc([]string{b.user, b.nkeyFile, b.creds, b.context}, func(s string) bool { return s == "" })
	switch {
	case l.files.Given():
		return usagef("--cacert, --cert and --key apply only to etcd: use --source-ca-file, --source-cert-file and --source-key-file")
	case l.idle < 0:
		return usagef("--until-idle %v: want 0 or more", l.idle)
	case !slices.Contains([]kvimport.Policy{kvimport.Fail, kvimport.Keep, kvimport.Overwrite}, kvimport.Policy(b.onConflict)):
		return usagef("--on-conflict %s: want fail, keep or overwrite", text(b.onConflict))
	case len(logins) > 1:
		return usagef("--source-user, --source-nkey-file, --source-creds and --source-context are mutually exclusive")
	case b.passwordFile != "" && b.user == "":
		return usagef("--source-password-file requires --source-user")
	case strings.ContainsAny(b.domain, ".*> \t\r\n"):
		return usagef("--source-domain %s: want a name without dots, wildcards and spaces", text(b.domain))
	case api.CheckBucketName(bucket) != nil:
		return usagef("invalid bucket name %s: use up to %d letters, digits, - and _", text(bucket), api.MaxBucketNameBytes)
	}
	return nil
}

func connectSource(ctx context.Context, s *session, b *bucketImport, url string) (*nats.Conn, error) {
	opts := []nats.Option{nats.Name("kvorum import"), nats.Timeout(s.timeout), nats.MaxReconnects(-1), nats.ReconnectWait(200 * time.Millisecond),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})}
	if b.context != "" {
		c, err := natscontext.Load(b.context)
		if err != nil {
			return nil, usagef("%v", err)
		}
		opts = append(opts, c.Options...)
	}
	if b.tls.Given() {
		files, err := b.tls.Load(slog.Default())
		if err != nil {
			return nil, fmt.Errorf("loading the source's certificates: %w", err)
		}
		opts = append(opts, nats.Secure(files.ClientConfig()), nats.ClientTLSConfig(nil, files.Roots))
	}
	switch name, password, given := strings.Cut(b.user, ":"); {
	case b.creds != "":
		opts = append(opts, nats.UserCredentials(b.creds))
	case b.nkeyFile != "":
		login, err := nkeyLogin(b.nkeyFile)
		if err != nil {
			return nil, fmt.Errorf("loading the source's nkey: %w", err)
		}
		opts = append(opts, login)
	case b.user != "":
		if !given {
			var err error
			prompt := &session{Streams: s.Streams, errTerminal: s.errTerminal} // s would remember the password for Kvorum
			if password, err = prompt.password(ctx, "Password for "+name+" at the source: ", b.passwordFile, "--source-password-file"); err != nil {
				return nil, err
			}
		}
		opts = append(opts, nats.UserInfo(name, password))
	}
	nc, err := nats.Connect(url, opts...)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to the source %s: %s", svc.RedactURLs(url), svc.RedactText(err.Error()))
	}
	return nc, nil
}

// importBucket copies a JetStream bucket into the cluster.
func importBucket(ctx context.Context, s *session, b *bucketImport, l etcdLogin, url, bucket string) error {
	if err := b.check(l, bucket); err != nil {
		return err
	}
	nc, err := connectSource(ctx, s, b, url)
	if err != nil {
		return err
	}
	defer nc.Close()
	source, err := kvimport.Open(ctx, nc, b.domain, bucket, s.timeout)
	if err != nil {
		return err
	}
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	r, err := kvimport.Run(ctx, source, c, kvimport.Options{
		OnConflict: kvimport.Policy(b.onConflict), IncludeEphemeral: b.ephemeral.include, UntilIdle: l.idle,
		Warn: func(text string) { s.logf("%s", text) }, Progress: importProgress(s),
	})
	b.ephemeral.skipped = int(r.Skipped)
	b.ephemeral.report(s)
	switch {
	case err != nil && ctx.Err() != nil:
		return fmt.Errorf("interrupted after %d entries: run the command again to continue", r.Copied)
	case errors.Is(err, kvimport.ErrConflict):
		return fmt.Errorf("%w. Use --on-conflict keep or --on-conflict overwrite", err)
	case err != nil && r.Copied > 0:
		return fmt.Errorf("%w (entries copied so far: %d; once this is fixed, run the command again to continue)", err, r.Copied)
	case err != nil:
		return err
	case r.Changed && l.idle == 0:
		s.logf("the source was written to during the import: stop its writers, and run the command again")
	}
	return printImport(s, r)
}

func importProgress(s *session) func(comparing bool, read, pending uint64) {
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
		fmt.Fprintf(s.Err, "%s: %d of %d entries (%d%%)\n", step, read, read+pending, 100*read/(read+pending))
	}
}

func printImport(s *session, r kvimport.Result) error {
	if s.output == "json" {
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
	return s.print(nil, line)
}
