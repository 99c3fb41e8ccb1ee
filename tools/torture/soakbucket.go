//go:build linux

package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"filippo.io/age"

	"github.com/kvorum/kvorum/internal/backups"
	"github.com/kvorum/kvorum/internal/testkit/s3test"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// The S3 server fails independently of the cluster, for bucketFaultTime in every bucketFaultInterval.
const (
	bucketFaultInterval = 8 * time.Second
	bucketFaultTime     = 2 * time.Second
)

var bucketFaults = []s3test.Fault{
	s3test.Refuse(http.StatusServiceUnavailable, "SlowDown"),
	s3test.Refuse(http.StatusBadRequest, "ExpiredToken"),
	s3test.Refuse(http.StatusForbidden, "AccessDenied"),
	s3test.LoseResponse,
	s3test.When(func(r *http.Request) bool { return r.Method == http.MethodPut }, s3test.LoseResponse),
	func(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) },
}

// startBucket starts an S3 server with its objects in the backup's directory, and points this process
// and its children at it. It returns the flags of the backup.
func (s *soak) startBucket() (flags []string, err error) {
	err = s.c.useBucket(s.c.backupDir())
	key, keyErr := age.GenerateX25519Identity()
	if err = errors.Join(err, keyErr); err != nil {
		return nil, err
	}
	s.c.backupURL, s.c.identities = bucketURL, []string{filepath.Join(s.dir, "backup.key")}
	return []string{"--encrypt-to", key.Recipient().String(), "--segment-every", "1s"}, os.WriteFile(s.c.identities[0], []byte(key.String()), 0o600)
}

// watchBucket injects faults into the S3 server, and counts every higher revision in it as progress.
func (s *soak) watchBucket() {
	rng := rand.New(rand.NewPCG(s.seed, 700))
	next := rng.IntN(len(bucketFaults))
	s.clients.Background(bucketFaultInterval, func(ctx context.Context) {
		next++
		s.c.bucket.Inject(bucketFaults[next%len(bucketFaults)])
		defer s.c.bucket.Inject(nil)
		wait.Sleep(ctx, bucketFaultTime)
	})
	s.clients.TrackBackup(func(ctx context.Context) (int64, error) {
		source, err := backups.Open(ctx, s.c.backupDir(), nil)
		if err != nil {
			return 0, err
		}
		defer source.Close()
		ranges, err := source.List()
		if err != nil {
			return 0, err
		}
		return ranges[len(ranges)-1].LastRevision, nil
	})
}
