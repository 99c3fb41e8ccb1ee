package backupcmd

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/backups"
	"github.com/kvorum/kvorum/internal/backups/etcddb/live"
	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// etcdLogin has etcdctl's TLS flags, and --until-idle.
type etcdLogin struct {
	files certs.Files
	idle  time.Duration
}

func (l *etcdLogin) flags(fs *pflag.FlagSet) {
	fs.DurationVar(&l.idle, "until-idle", 0, "exit after this long without a write to the source, such as 10s; by default on Ctrl-C (etcd) or when caught up (nats-kv)")
	fs.StringVar(&l.files.CA, "cacert", "", "etcdctl's name for --ca-file")
	fs.StringVar(&l.files.Cert, "cert", "", "etcdctl's name for --cert-file")
	fs.StringVar(&l.files.Key, "key", "", "etcdctl's name for --key-file")
}

// importLive copies a running etcd: first a snapshot, and then the later changes.
func importLive(ctx context.Context, s *subcommand.Session, l etcdLogin, source, file string) error {
	if l.idle < 0 {
		return subcommand.Usagef("--until-idle %v: want 0 or more", l.idle)
	}
	if strings.Contains(source, "@") {
		source = svc.RedactURLs(source)
		fmt.Fprintln(s.Err, "kvorum: credentials in etcd URLs are ignored: use --user")
	}
	b, err := createImported(ctx, file, s.Err)
	if err != nil {
		return err
	}
	defer b.Abandon()
	cfg := live.Config{Endpoints: svc.List(source), Timeout: s.Timeout, Add: b.add, Report: b.lost.Add}
	if cfg.TLS, err = etcdTLS(s, l, source); err != nil {
		return err
	}
	if s.Login.User != "" {
		name, password, given := strings.Cut(s.Login.User, ":")
		if !given {
			if password, err = s.Password(ctx, "Password for "+name+": ", s.Login.PasswordFile, "--password-file"); err != nil {
				return err
			}
		}
		cfg.User, cfg.Password = name, password
	}
	etcd, err := live.Connect(ctx, cfg)
	if err != nil {
		return interrupted(ctx, err)
	}
	defer etcd.Close()
	var revision int64
	err = b.convert(etcdProgressEvery, func() (err error) {
		revision, err = etcd.Snapshot(ctx, backups.ScratchDir(file))
		return err
	})
	if err != nil {
		return interrupted(ctx, err)
	}
	if err := b.verify(); err != nil { // fail before the user stops etcd's clients
		return err
	}
	end := "press Ctrl-C"
	if l.idle > 0 {
		end = fmt.Sprintf("wait until there have been no writes for %v", l.idle)
	}
	fmt.Fprintf(s.Err, "%d keys as of revision %d are copied and verified; recording further changes.\nStop all clients that write to etcd, then %s.\n", b.keys, revision, end)
	b.ctx = context.WithoutCancel(ctx) // from here on, Ctrl-C finishes the import instead of aborting it
	revision, err = etcd.Follow(ctx, l.idle, func(revision int64, key string, deleted bool) {
		if deleted {
			fmt.Fprintf(s.Err, "revision %d deletes %s: a client is still writing, or the key's lease has expired\n", revision, subcommand.Text(key))
			return
		}
		fmt.Fprintf(s.Err, "revision %d writes %s: a client is still writing\n", revision, subcommand.Text(key))
	})
	if err != nil {
		return err
	}
	if err := b.finish(); err != nil {
		return err
	}
	_, err = fmt.Fprintf(s.Out, "%s has everything up to revision %d\n", file, revision)
	return err
}

// etcdTLS returns the TLS configuration for etcd, or nil if none of its URLs uses https.
func etcdTLS(s *subcommand.Session, l etcdLogin, source string) (*tls.Config, error) {
	if !strings.Contains(source, "https://") {
		return nil, nil
	}
	files, of := l.files, s.Login.TLS
	files = certs.Files{CA: cmp.Or(files.CA, of.CA), Cert: cmp.Or(files.Cert, of.Cert), Key: cmp.Or(files.Key, of.Key)}
	if !files.Given() {
		return &tls.Config{MinVersion: tls.VersionTLS12}, nil
	}
	loaded, err := files.Load(slog.Default())
	if err != nil {
		return nil, err
	}
	return loaded.ClientConfig(), nil
}
