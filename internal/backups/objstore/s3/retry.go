package s3

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// The SDK attempts a request attemptsMax times, with pauses that grow from backoffMin to backoffMax.
	attemptsMax = 10
	backoffMin  = 100 * time.Millisecond
	backoffMax  = time.Second
	// outageMax is how long an essential request is still repeated after the SDK's attempts have failed.
	outageMax = 10 * time.Minute
	// commitsWithoutOutage is the number of other objects that must be created while one request keeps failing, before the store
	// counts as available in spite of that request.
	commitsWithoutOutage = 2
	// Waiting for the store is logged after attemptsQuiet attempts or after a timeout, and from then on once per noticeEvery.
	attemptsQuiet = 4
	noticeEvery   = 30 * time.Second
)

// errInterrupted means that the connection has failed in the body of an object.
var errInterrupted = errors.New("the download was interrupted")

// newRetryer returns a retryer without the SDK's retry budget, which a long outage would use up.
func (s *Store) newRetryer() aws.Retryer {
	return retry.NewStandard(func(o *retry.StandardOptions) {
		o.MaxAttempts = attemptsMax
		o.RateLimiter = ratelimit.None
		o.Backoff = retry.BackoffDelayerFunc(func(attempt int, cause error) (time.Duration, error) {
			return s.backoffAfter(attempt, cause), nil
		})
		o.Retryables = append(o.Retryables,
			retry.RetryableHTTPStatusCode{Codes: map[int]struct{}{http.StatusTooManyRequests: {}}},
			retry.RetryableErrorCode{Codes: map[string]struct{}{"ConditionalRequestConflict": {}}})
	})
}

// backoffAfter returns the pause after a failed attempt, and logs a wait that is becoming long.
func (s *Store) backoffAfter(attempt int, cause error) time.Duration {
	last, now := s.noticedAt.Load(), time.Now()
	long := attempt >= attemptsQuiet || errors.Is(cause, os.ErrDeadlineExceeded)
	if long && (last == nil || now.Sub(*last) >= noticeEvery) && s.noticedAt.CompareAndSwap(last, &now) {
		s.Log.Warn("waiting for the object store", "location", s.Path(""), "error", cause)
	}
	return rand.N(min(backoffMin<<min(attempt, attemptsMax), s.backoffMax))
}

// outlastOutage repeats try while the store is unavailable, for up to outageMax after the first failure. It does not wait for a
// store that has never answered, because that store's address is probably wrong.
//
// It also gives up on a request that keeps failing while the store accepts other objects. Otherwise a continuous backup would use
// up the segment numbers that are free during the upload of a base (a full backup), and then wait for a base that cannot be
// saved.
func (s *Store) outlastOutage(ctx context.Context, try func() error) error {
	err := try()
	commits, available := s.commits.Load(), false
	for attempt, began := 1, time.Now(); isOutage(err) && !available && s.answered.Load() && time.Since(began) < s.outageMax; attempt++ {
		if !wait.Sleep(ctx, s.backoffAfter(attempt, err)) {
			break
		}
		available = s.commits.Load()-commits >= commitsWithoutOutage
		err = try()
	}
	return err
}

func isOutage(err error) bool {
	// The SDK also retries some 4xx responses that are not outages, such as the refusal of a token.
	if r := refusalOf(err); r.isClientError() {
		return r.status == http.StatusTooManyRequests || r.code == "RequestTimeout"
	}
	_, retried := errors.AsType[*retry.MaxAttemptsError](err)
	_, unresolved := errors.AsType[*net.DNSError](err) // a container's name is unknown while it restarts
	return retried || unresolved || errors.Is(err, errInterrupted)
}

// operation is a method of the SDK's client.
type operation[In, Out any] = func(context.Context, *In, ...func(*awss3.Options)) (*Out, error)

// call is like send, but keeps repeating the request during an outage.
func (s *Store) call[In, Out any](ctx context.Context, op operation[In, Out], in *In, body *payload) (out *Out, err error) {
	err = s.outlastOutage(ctx, func() (err error) {
		out, err = s.send(ctx, op, in, body)
		return err
	})
	return out, err
}

// send sends a request to the bucket's region, with the SDK's retries. If the server's error response names another region, send
// repeats the request there. body is the request's body, or nil.
func (s *Store) send[In, Out any](ctx context.Context, op operation[In, Out], in *In, body *payload) (*Out, error) {
	for repeated := false; ; repeated = true {
		if body != nil {
			if _, err := body.Seek(0, io.SeekStart); err != nil {
				return nil, err
			}
		}
		region := *s.region.Load()
		out, err := op(ctx, in, func(o *awss3.Options) {
			o.HTTPClient = trafficObserver{HTTPClient: o.HTTPClient, store: s, body: body}
			if o.BaseEndpoint == nil { // otherwise portableSigner has the region
				o.Region = region
			}
		})
		if err == nil || repeated || *s.region.Load() == region {
			return out, err
		}
	}
}
