package s3

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
)

const (
	// idleTimeout ends a connection on which nothing was sent or received.
	idleTimeout = time.Minute
	// idleConnsMax covers the parallel downloads and deletions of segments.
	idleConnsMax = 16
	// errorBytesMax is how much of an error document is searched for the bucket's region.
	errorBytesMax = 4096
	// documentBytesMax bounds an XML reply. The largest is a listing of 1,000 keys of 1,024 escaped bytes.
	documentBytesMax = 32 << 20
)

func newHTTPClient() *awshttp.BuildableClient {
	return awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
		t.MaxIdleConnsPerHost = idleConnsMax
		// With HTTP/2, the traffic of other requests would hide a request that hangs.
		t.ForceAttemptHTTP2 = false
		dial := t.DialContext
		t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			c, err := dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return idleConn{c}, nil
		}
	})
}

// idleConn fails after idleTimeout without traffic, so that a request cannot hang in its body.
type idleConn struct{ net.Conn }

func (c idleConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(idleTimeout)) // if it is closed, Read fails too
	return c.Conn.Read(p)
}

func (c idleConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(idleTimeout))
	return c.Conn.Write(p)
}

// portableSigner adjusts a request before it signs it, so that the signature covers only what every S3 provider verifies alike.
type portableSigner struct {
	awss3.HTTPSignerV4
	region *atomic.Pointer[string] // unless nil, replaces the region that the SDK passes
}

func (s portableSigner) SignHTTP(ctx context.Context, c aws.Credentials, r *http.Request, payloadHash, service, region string, at time.Time, options ...func(*v4.SignerOptions)) error {
	if s.region != nil {
		region = *s.region.Load()
	}
	// The SDK adds the name of the operation, which is not part of the S3 API.
	query := r.URL.Query()
	query.Del("x-id")
	r.URL.RawQuery = strings.ReplaceAll(query.Encode(), "+", "%20")
	// End a listing's path with a slash, as in /BUCKET/, because a proxy may route only the paths below /BUCKET/ to the bucket.
	if isListing(r) && !strings.HasSuffix(r.URL.Path, "/") {
		r.URL.Path, r.URL.RawPath = r.URL.Path+"/", ""
	}
	// Google's front end changes Accept-Encoding before the signature is verified.
	r.Header.Del("Accept-Encoding")
	defer r.Header.Set("Accept-Encoding", "identity")
	return s.HTTPSignerV4.SignHTTP(ctx, c, r, payloadHash, service, region, at, options...)
}

// regionObserver is an HTTP client that learns the bucket's region from the error response to a request that was meant for the
// wrong region. The SDK does not follow such responses, and asking for a bucket's location would need a permission on the whole
// bucket.
type regionObserver struct {
	aws.HTTPClient
	region *atomic.Pointer[string]
}

// regionPattern matches valid region names. The region becomes part of AWS's host names, so an unchecked name would let a server
// redirect requests to another host.
var regionPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]{0,62}$`) })

func (o regionObserver) Do(r *http.Request) (*http.Response, error) {
	response, err := o.HTTPClient.Do(r)
	if err != nil || (response.StatusCode != http.StatusMovedPermanently && response.StatusCode != http.StatusBadRequest) {
		return response, err
	}
	var start bytes.Buffer
	var document struct{ Region string }
	_ = xml.NewDecoder(io.TeeReader(io.LimitReader(response.Body, errorBytesMax), &start)).Decode(&document) // most error documents name no region
	response.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(&start, response.Body), response.Body}
	region := cmp.Or(response.Header.Get("X-Amz-Bucket-Region"), document.Region)
	if regionPattern().MatchString(region) {
		o.region.Store(&region)
	}
	return response, nil
}

func isListing(r *http.Request) bool {
	query := r.URL.Query()
	return query.Has("list-type") || (r.Method == http.MethodGet && query.Has("uploads"))
}

// wholeDocuments turns an XML reply that ends early into a failed connection, which is retried.
//
// Servers send the status 200 before they have the result. If the reply ends before its root element,
// the SDK returns an empty result and no error: a listing without objects, or a completed upload.
type wholeDocuments struct{ aws.HTTPClient }

func (c wholeDocuments) Do(r *http.Request) (*http.Response, error) {
	response, err := c.HTTPClient.Do(r)
	if err != nil {
		return response, err
	}
	hasResult := response.StatusCode == http.StatusOK && (r.Method == http.MethodPost || isListing(r))
	if !hasResult && response.StatusCode < http.StatusBadRequest {
		return response, nil
	}
	document, err := io.ReadAll(io.LimitReader(response.Body, documentBytesMax))
	_ = response.Body.Close() // it was only read
	if err == nil && hasResult && endsEarly(document) {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, fmt.Errorf("the reply is incomplete: %w", err)
	}
	response.Body = io.NopCloser(bytes.NewReader(document))
	return response, nil
}

// endsEarly reports whether a document ends before its root element does. The SDK reports other defects.
func endsEarly(document []byte) bool {
	err := xml.Unmarshal(document, &struct{}{})
	syntax, ok := errors.AsType[*xml.SyntaxError](err)
	return err == io.EOF || (ok && strings.HasPrefix(syntax.Msg, "unexpected EOF"))
}
