package s3

import (
	"context"
	"encoding/csv"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

const (
	// renewBefore is how long before their expiry temporary credentials are renewed.
	renewBefore = time.Minute
	// rereadAfter is how long access keys from a credentials file are used before the file is read again.
	rereadAfter = time.Second
)

// credentialsError says why there are no credentials. It does not wrap the cause, whose status code or error code could be
// mistaken for an answer of S3.
type credentialsError struct{ cause string }

func (e credentialsError) Error() string {
	return "no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use ~/.aws/credentials or workload identity: " + e.cause
}

// RetryableError tells the SDK not to repeat the request. The credential sources have retried already.
func (credentialsError) RetryableError() bool { return false }

// provider wraps the SDK's credential chain for a process that runs for months. It notices changes of the credentials file, and
// fetches new credentials after the server has refused a request.
type provider struct {
	mu       sync.Mutex
	source   aws.CredentialsProvider // nil: load the configuration again
	rereadAt time.Time               // when source is out of date; zero unless its keys are from a file
}

// Retrieve implements aws.CredentialsProvider.
func (p *provider) Retrieve(ctx context.Context) (c aws.Credentials, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.source == nil || (!p.rereadAt.IsZero() && time.Now().After(p.rereadAt)) {
		p.rereadAt = time.Time{}
		p.source, err = loadSource(ctx)
	}
	if err == nil {
		c, err = p.source.Retrieve(ctx)
	}
	if err == nil {
		if p.rereadAt.IsZero() && strings.HasPrefix(c.Source, "SharedConfigCredentials") {
			p.rereadAt = time.Now().Add(rereadAfter)
		}
		return c, nil
	}
	p.source = nil
	// The SDK quotes the output of a credential_process, which contains the secret.
	cause, _, quoted := strings.Cut(err.Error(), "parse failed of process output")
	if quoted {
		cause += "the output of credential_process is not valid JSON"
	}
	return c, credentialsError{cause}
}

// expire drops the cached credentials.
func (p *provider) expire() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.source = nil
}

// loadSource returns the first source of credentials that is configured.
func loadSource(ctx context.Context) (aws.CredentialsProvider, error) {
	hasID, hasSecret := keyVariables()
	if hasID != hasSecret { // otherwise the SDK would fall back to another identity
		return nil, errors.New("only one of the two variables is set")
	}
	cfg, err := loadConfig(ctx, config.WithCredentialsProvider(aws.AnonymousCredentials{}))
	if err != nil {
		return nil, err
	}
	tokens := newSTSClient(cfg)
	tokenFile := os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE")
	if !hasID && tokenFile != "" && os.Getenv("AWS_ROLE_ARN") == "" {
		// The SDK's chain requires a role, but MinIO can take the permissions from the token.
		return cached(stscreds.NewWebIdentityRoleProvider(tokens, "", stscreds.IdentityTokenFile(tokenFile))), nil
	}
	// Give the credential chain STS clients with the right endpoint. The SDK creates its own clients before it reads
	// AWS_ENDPOINT_URL, so they would send a private server's token to AWS.
	cfg, err = loadConfig(ctx,
		config.WithWebIdentityRoleCredentialOptions(func(o *stscreds.WebIdentityRoleOptions) { o.Client = tokens }),
		config.WithAssumeRoleCredentialOptions(func(o *stscreds.AssumeRoleOptions) {
			signing, ok := o.Client.(*sts.Client) // this client has the credentials of the source profile
			if ok {
				o.Client = sts.New(signing.Options(), func(o *sts.Options) { o.BaseEndpoint = tokens.Options().BaseEndpoint })
			}
		}))
	if err != nil {
		return nil, err
	}
	_, err = exec.LookPath("sh")
	if err != nil && aws.IsCredentialsProvider(cfg.Credentials, (*processcreds.Provider)(nil)) {
		for _, source := range cfg.ConfigSources {
			profile, ok := source.(config.SharedConfig)
			if ok && profile.CredentialProcess != "" {
				return processWithoutShell(profile.CredentialProcess)
			}
		}
	}
	return cfg.Credentials, nil
}

// newSTSClient returns the STS client that exchanges web identity tokens for temporary credentials.
func newSTSClient(cfg aws.Config) *sts.Client {
	return sts.NewFromConfig(cfg, func(o *sts.Options) {
		// Unlike MinIO and Ceph, Amazon S3 does not serve STS at its own endpoint, which AWS_ENDPOINT_URL may name.
		if isAmazonS3(aws.ToString(o.BaseEndpoint)) {
			o.BaseEndpoint = nil
		}
		if o.BaseEndpoint != nil {
			o.Region = defaultRegion // the request is not signed, and the SDK refuses some region names
		}
	})
}

// processWithoutShell runs a credential_process directly. The SDK uses a shell, which the container
// image does not have. Double quotes enclose a word with spaces.
func processWithoutShell(command string) (aws.CredentialsProvider, error) {
	reader := csv.NewReader(strings.NewReader(command))
	reader.Comma, reader.LazyQuotes = ' ', true
	words, err := reader.Read()
	words = slices.DeleteFunc(words, func(word string) bool { return word == "" })
	if err != nil || len(words) == 0 {
		return nil, errors.New("credential_process is not a valid command")
	}
	return cached(processcreds.NewProviderCommand(processcreds.NewCommandBuilderFunc(func(ctx context.Context) (*exec.Cmd, error) {
		cmd := exec.CommandContext(ctx, words[0], words[1:]...)
		cmd.Stderr = os.Stderr
		return cmd, nil
	}))), nil
}

func cached(source aws.CredentialsProvider) aws.CredentialsProvider {
	return aws.NewCredentialsCache(source, func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = renewBefore })
}
