//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/s3test"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	bucketURL = "s3://" + s3test.Bucket
	// unreliableKey is the access key whose requests fail: that of the writer and of restores.
	unreliableKey = "unreliable"
	// The store is down for the last outageTime of every outageEvery.
	outageEvery = 30 * time.Second
	outageTime  = 6 * time.Second
	// savedCheckEvery is how often the backup is read up to the revision that it reports as saved.
	savedCheckEvery = 3 * time.Second
)

// useBucket starts an S3 server for the backup, and points this process and its children at it. Its
// objects are in a directory, or in memory if that is empty.
func (c *cluster) useBucket(directory string) (err error) {
	if c.bucket, err = s3test.Serve(directory); err != nil {
		return err
	}
	for _, variable := range c.bucket.Env() {
		name, value, _ := strings.Cut(variable, "=")
		err = errors.Join(err, os.Setenv(name, value))
	}
	return err
}

// addBackupInBucket adds a second continuous backup, in S3, which saves and prunes bases all the time.
func (c *cluster) addBackupInBucket(flags ...string) (err error) {
	if c.backupMetrics, err = c.freeAddress(); err != nil {
		return err
	}
	err = c.useBucket("")
	c.bucketBackup = c.newBackup("backup-s3", bucketURL, append(flags, "--segment-every=1s", "--base-every=20s", "--keep-bases=8", "--metrics-listen", c.backupMetrics))
	c.bucketBackup.env = append(slices.Clip(c.env), "AWS_ACCESS_KEY_ID="+unreliableKey)
	return err
}

// unreliableStore has outages, and otherwise delays, refuses, drops or cuts short a fifth of the requests.
func unreliableStore(seed uint64) s3test.Fault {
	var mu sync.Mutex
	rng, began := rand.New(rand.NewPCG(seed, 701)), time.Now()
	return func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		mu.Lock()
		percent, amount := rng.IntN(100), rng.IntN(400)
		mu.Unlock()
		switch {
		case time.Since(began)%outageEvery > outageEvery-outageTime, percent < 3:
			s3test.Refuse(http.StatusServiceUnavailable, "SlowDown")(w, r, next)
		case percent < 6:
			s3test.LoseResponse(w, r, next)
		case percent < 8 && r.Method == http.MethodPut:
			s3test.Pretend("")(w, r, next)
		case percent < 13:
			s3test.CutReply(amount)(w, r, next)
		case percent < 20:
			next.ServeHTTP(w, r)
			wait.Sleep(r.Context(), time.Duration(amount)*time.Millisecond) // the end of the reply is still buffered
		default:
			next.ServeHTTP(w, r)
		}
	}
}

// tortureBucket makes the backup's object store unreliable. Until stop is called, it fails the run if
// the backup lacks a revision that its writer has reported as saved.
func (c *cluster) tortureBucket(ctx context.Context, seed uint64) (stop func()) {
	c.bucket.Inject(s3test.When(func(r *http.Request) bool {
		return strings.Contains(r.Header.Get("Authorization"), unreliableKey)
	}, unreliableStore(seed)))
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for wait.Sleep(ctx, savedCheckEvery) {
			reported, err := c.reportedAsSaved(ctx)
			if err != nil {
				continue // the writer is killed at times
			}
			if _, err := c.readBackup(ctx, bucketURL, reported); err != nil && ctx.Err() == nil {
				c.fail("the backup has reported revision %d as saved, but cannot be read %v", reported, err)
			}
		}
	})
	return func() { cancel(); running.Wait() }
}

var savedRevisionPattern = regexp.MustCompile(`\nkvorum_backup_saved_revision (\S+)\n`)

// reportedAsSaved returns the revision in the writer's metrics.
func (c *cluster) reportedAsSaved(ctx context.Context) (int64, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.backupMetrics+"/metrics", nil)
	if err != nil {
		return 0, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	match := savedRevisionPattern.FindSubmatch(text)
	if match == nil {
		return 0, errors.Join(errors.New("the metrics of the backup have no revision"), err)
	}
	revision, err := strconv.ParseFloat(string(match[1]), 64)
	return int64(revision), err
}

// awaitBucket waits until the second backup reports a revision as saved. From then on, it must restore that.
func (c *cluster) awaitBucket(ctx context.Context, revision int64) error {
	return c.until(ctx, fmt.Sprint("the backup in S3 of revision ", revision), func() error {
		reported, err := c.reportedAsSaved(ctx)
		if err == nil && reported < revision {
			err = fmt.Errorf("it reports revision %d as saved", reported)
		}
		return err
	})
}
