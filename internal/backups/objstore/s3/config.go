package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/logging"
)

// These environment variables control options for which the SDK's configuration has no setting.
const (
	addressingVariable = "AWS_S3_ADDRESSING_STYLE"
	encryptionVariable = "AWS_S3_SERVER_SIDE_ENCRYPTION"
	kmsKeyVariable     = "AWS_S3_SSE_KMS_KEY_ID"
)

// defaultRegion is used to sign the first request if no region is configured. If the bucket is in another region, the server's
// error response names that region.
const defaultRegion = "us-east-1"

// loadConfig reads the environment and the files in ~/.aws. It does not fetch credentials.
func loadConfig(ctx context.Context, more ...func(*config.LoadOptions) error) (aws.Config, error) {
	if err := adaptEnvironment(); err != nil {
		return aws.Config{}, err
	}
	var files decodedFiles
	defer files.close()
	options := []func(*config.LoadOptions) error{
		config.WithDefaultRegion(defaultRegion),
		config.WithSharedConfigFiles([]string{files.path(configFile())}),
		config.WithSharedCredentialsFiles(credentialsFiles(ctx, &files)),
		config.WithHTTPClient(newHTTPClient()),
		config.WithLogger(logging.Nop{}),
		config.WithCredentialsCacheOptions(func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = renewBefore }),
	}
	cfg, err := config.LoadDefaultConfig(ctx, append(options, more...)...)
	if err = cmp.Or(files.err, err); err != nil {
		return cfg, fmt.Errorf("the AWS configuration: %w", err)
	}
	return cfg, nil
}

// configure creates the client of a store.
func (s *Store) configure(ctx context.Context) error {
	cfg, err := loadConfig(ctx, config.WithCredentialsProvider(s.credentials))
	if err != nil {
		return err
	}
	s.encryption, err = readEncryption()
	if err != nil {
		return err
	}
	s.region.Store(&cfg.Region)
	s.api = awss3.NewFromConfig(cfg, func(o *awss3.Options) {
		err = setAddressing(o)
		o.Credentials = s.credentials // bypasses the SDK's cache, which would keep credentials that the server has refused
		o.HTTPClient = regionObserver{HTTPClient: wholeDocuments{cfg.HTTPClient}, region: &s.region}
		signer := portableSigner{HTTPSignerV4: o.HTTPSignerV4}
		if o.BaseEndpoint != nil {
			// The region is not part of the host name, and may have characters that the SDK refuses.
			signer.region, o.Region = &s.region, defaultRegion
			// The FIPS and dual-stack settings choose among AWS's own endpoints. The SDK refuses them together with an explicit
			// endpoint.
			o.EndpointOptions.UseFIPSEndpoint = aws.FIPSEndpointStateDisabled
			o.EndpointOptions.UseDualStackEndpoint = aws.DualStackEndpointStateDisabled
		}
		o.HTTPSignerV4 = signer
		o.Retryer = s.newRetryer()
		// Several providers refuse the SDK's default checksums. Uploads have Content-MD5 instead,
		// and a backup has checksums of its own.
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
		o.ContinueHeaderThresholdBytes = -1 // no Expect: 100-continue
	})
	return err
}

// setAddressing checks the endpoint, and decides whether the bucket is in the host name or the path.
func setAddressing(o *awss3.Options) error {
	if o.BaseEndpoint != nil {
		endpoint, err := url.Parse(*o.BaseEndpoint)
		if err != nil || (endpoint.Scheme != "http" && endpoint.Scheme != "https") || endpoint.Host == "" || endpoint.User != nil {
			return errors.New("the S3 endpoint (AWS_ENDPOINT_URL) must be https://HOST[:PORT][/PATH] or http://HOST[:PORT][/PATH]")
		}
		if endpoint.Scheme == "https" && endpoint.Host == "s3.amazonaws.com" && strings.Trim(endpoint.Path, "/") == "" {
			o.BaseEndpoint = nil // the global name stands for the endpoint of the bucket's region
		} else {
			// Put the bucket in the URL's path, because private servers rarely have a wildcard DNS name. The exceptions are
			// Alibaba Cloud, which does not support path-style URLs, and AWS, whose endpoints for FIPS and for transfer
			// acceleration do not.
			o.UsePathStyle = !isAmazonS3(*o.BaseEndpoint) && !strings.HasSuffix(endpoint.Hostname(), ".aliyuncs.com")
		}
	}
	style := cmp.Or(os.Getenv(addressingVariable), "auto")
	switch style {
	case "auto":
	case "path", "virtual":
		o.UsePathStyle = style == "path"
	default:
		return fmt.Errorf("%s=%q: want auto, path or virtual", addressingVariable, style)
	}
	return nil
}

var amazonS3Pattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(^|\.)s3[.-]([a-z0-9.-]+\.)?amazonaws\.com(\.cn)?$`) })

// isAmazonS3 reports whether an endpoint is one of Amazon S3, and not a server behind AWS's load balancer.
func isAmazonS3(endpoint string) bool {
	u, err := url.Parse(endpoint)
	return err == nil && amazonS3Pattern().MatchString(u.Hostname()) && !strings.Contains(u.Hostname(), ".elb.")
}

// encryption is the server-side encryption that uploads ask for. With the zero value, the bucket's default applies.
type encryption struct {
	algorithm types.ServerSideEncryption
	kmsKey    *string
}

func readEncryption() (encryption, error) {
	e := encryption{algorithm: types.ServerSideEncryption(os.Getenv(encryptionVariable))}
	withKMS := []types.ServerSideEncryption{types.ServerSideEncryptionAwsKms, types.ServerSideEncryptionAwsKmsDsse}
	key := os.Getenv(kmsKeyVariable)
	if key != "" {
		e.algorithm, e.kmsKey = cmp.Or(e.algorithm, types.ServerSideEncryptionAwsKms), &key
	}
	switch {
	case slices.Contains(withKMS, e.algorithm):
	case e.algorithm != "" && e.algorithm != types.ServerSideEncryptionAes256:
		return e, fmt.Errorf("%s=%q: want AES256, aws:kms or aws:kms:dsse", encryptionVariable, e.algorithm)
	case key != "":
		return e, fmt.Errorf("%s requires %s=aws:kms or aws:kms:dsse", kmsKeyVariable, encryptionVariable)
	}
	return e, nil
}
