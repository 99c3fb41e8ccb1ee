package s3

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/s3test"
)

// account is a server and an environment without credentials.
type account struct {
	*testing.T
	server *s3test.Server
	dir    string
}

func newAccount(t *testing.T) account {
	a := account{t, s3test.Use(t), t.TempDir()}
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	return a
}

// file writes the file that a variable names.
func (a account) file(variable, text string) {
	a.Setenv(variable, filepath.Join(a.dir, variable))
	must.OK(a, os.WriteFile(os.Getenv(variable), []byte(text), 0o600))
}

// accept makes the server refuse all other access keys.
func (a account) accept(key string) {
	a.server.Inject(s3test.When(func(r *http.Request) bool {
		return !strings.Contains(r.Header.Get("Authorization"), "Credential="+key+"/")
	}, s3test.Refuse(http.StatusBadRequest, "InvalidToken")))
}

func (a account) list(s *Store) error { return must.Err(s.List(a.Context())) }

func TestMissingCredentials(t *testing.T) {
	a := newAccount(t)
	refused := func(name string) {
		t.Helper()
		err := a.list(open(t))
		if !errors.Is(err, objstore.ErrRemote) || !strings.Contains(err.Error(), "no S3 credentials") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", name, err)
		}
	}
	refused("none")
	a.file("AWS_SHARED_CREDENTIALS_FILE", "[default]\naws_secret_access_key hunter2\n")
	refused("a malformed file")
	a.file("AWS_CONFIG_FILE", "[default]\ncredential_process = echo hunter2\n")
	refused("malformed output")
	a.file("AWS_SHARED_CREDENTIALS_FILE", "[default]\naws_access_key_id = other\naws_secret_access_key = x\n")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "hunter2")
	refused("half of the variables")
}

func TestCredentialsFile(t *testing.T) {
	a := newAccount(t)
	a.file("AWS_SHARED_CREDENTIALS_FILE", "[default]\naws_access_key_id = old\naws_secret_access_key = a#b;c\n")
	s := open(t)
	a.accept("old")
	must.OK(t, a.list(s))
	if secret := must.In(t).Get(s.credentials.Retrieve(t.Context())).SecretAccessKey; secret != "a#b;c" {
		t.Errorf("the secret is %q", secret)
	}
	a.file("AWS_SHARED_CREDENTIALS_FILE", "[default]\naws_access_key_id = new\naws_secret_access_key = x\n")
	a.accept("new")
	s.credentials.rereadAt = s.credentials.rereadAt.Add(-2 * rereadAfter)
	must.OK(t, a.list(s))
}

func TestCredentialProcess(t *testing.T) {
	a := newAccount(t)
	program := filepath.Join(a.dir, "get keys")
	script := "#!/bin/sh\n" + `[ "$1" = "the backup" ] && echo '{"Version": 1, "AccessKeyId": "process", "SecretAccessKey": "x"}'`
	must.OK(t, os.WriteFile(program, []byte(script), 0o700))
	a.file("AWS_CONFIG_FILE", fmt.Sprintf("[default]\ncredential_process = %q  \"the backup\" more\n", program))
	a.accept("process")
	must.OK(t, a.list(open(t)))
	t.Setenv("PATH", a.dir) // no shell, as in the container image
	must.OK(t, a.list(open(t)))
}

func TestWebIdentity(t *testing.T) {
	for _, role := range []string{"", "arn:aws:iam::123456789012:role/backup"} {
		a := newAccount(t)
		sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>`+
				`<AccessKeyId>%s</AccessKeyId><SecretAccessKey>x</SecretAccessKey><SessionToken>x</SessionToken><Expiration>2199-01-01T00:00:00Z</Expiration>`+
				`</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`, r.FormValue("WebIdentityToken"))
		}))
		t.Cleanup(sts.Close)
		t.Setenv("AWS_ENDPOINT_URL", sts.URL)
		must.OK(t, os.Unsetenv("AWS_ENDPOINT_URL_STS")) // s3test.Use restores it
		t.Setenv("AWS_ROLE_ARN", role)
		a.file("AWS_WEB_IDENTITY_TOKEN_FILE", "pod")
		s := open(t)
		a.accept("pod")
		must.OK(t, a.list(s))
		a.file("AWS_WEB_IDENTITY_TOKEN_FILE", "renewed")
		a.accept("renewed")
		if revoked, renewed := a.list(s), a.list(s); !errors.Is(revoked, objstore.ErrRemote) || renewed != nil {
			t.Errorf("after the credentials were revoked: %v, then %v", revoked, renewed)
		}
	}
}

func TestRoleOfAProfile(t *testing.T) {
	a := newAccount(t)
	must.OK(t, os.Unsetenv("AWS_ENDPOINT_URL_STS")) // AWS_ENDPOINT_URL remains
	a.file("AWS_CONFIG_FILE", "[default]\nrole_arn = arn:aws:iam::123456789012:role/backup\nsource_profile = user\n"+
		"[profile user]\naws_access_key_id = user\naws_secret_access_key = x\n")
	a.server.Inject(s3test.When(func(r *http.Request) bool { return strings.Contains(r.Header.Get("Authorization"), "Credential=user/") },
		func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
			_, _ = fmt.Fprint(w, `<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>role</AccessKeyId><SecretAccessKey>x</SecretAccessKey>`+
				`<SessionToken>x</SessionToken><Expiration>2199-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>`)
		}))
	if c, err := open(t).credentials.Retrieve(t.Context()); c.AccessKeyID != "role" {
		t.Errorf("the access key is %q: %v", c.AccessKeyID, err)
	}
}

// This test only resolves endpoints, and sends no request.
func TestAddressing(t *testing.T) {
	a := newAccount(t)
	for _, variable := range []string{"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"} {
		must.OK(t, os.Unsetenv(variable)) // s3test.Use restores it
	}
	for _, c := range []struct{ endpoint, style, want string }{
		{"https://store.example", "", "https://store.example/backups"},
		{"https://store.example", "virtual", "https://backups.store.example"},
		{"https://oss-eu-central-1.aliyuncs.com", "", "https://backups.oss-eu-central-1.aliyuncs.com"},
		{"https://s3-fips.us-east-2.amazonaws.com", "", "https://backups.s3-fips.us-east-2.amazonaws.com"},
		{"https://s3-1.eu-west-1.elb.amazonaws.com", "", "https://s3-1.eu-west-1.elb.amazonaws.com/backups"},
		{"https://s3.amazonaws.com", "", "https://backups.s3.eu-west-1.amazonaws.com"},
		{"https://s3.amazonaws.com", "path", "https://s3.eu-west-1.amazonaws.com/backups"},
	} {
		a.file("AWS_CONFIG_FILE", "[default]\nendpoint_url = http://127.0.0.1:1\nservices = own\n[services own]\ns3 =\n  endpoint_url = "+c.endpoint+"\n")
		t.Setenv(addressingVariable, c.style)
		o, bucket, region := open(t).api.Options(), s3test.Bucket, "eu-west-1"
		endpoint := must.In(t).Get(o.EndpointResolverV2.ResolveEndpoint(t.Context(),
			awss3.EndpointParameters{Bucket: &bucket, Region: &region, Endpoint: o.BaseEndpoint, ForcePathStyle: &o.UsePathStyle}))
		if got := endpoint.URI.String(); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

// This test sends no request either.
func TestAmazonS3IsNoTokenService(t *testing.T) {
	for endpoint, want := range map[string]string{
		"https://store.example":                                  "https://store.example",
		"https://s3.amazonaws.com":                               "",
		"https://bucket.vpce-1a.s3.eu-west-1.vpce.amazonaws.com": "",
		"https://sts.eu-west-1.amazonaws.com":                    "https://sts.eu-west-1.amazonaws.com",
	} {
		got := aws.ToString(newSTSClient(aws.Config{BaseEndpoint: &endpoint}).Options().BaseEndpoint)
		if got != want {
			t.Errorf("with %s, the endpoint for tokens is %q", endpoint, got)
		}
	}
}

// This test sends no request either.
func TestEndpointOfAProfile(t *testing.T) {
	const right, wrong = "endpoint_url = http://127.0.0.1:1\n", "endpoint_url = http://127.0.0.1:2\n"
	for _, text := range []string{
		"[own]\n" + right,
		"\ufeff[own]\n" + right,
		"\ufeff[profile own]\n" + right,
		"[profile own]\n" + right + "[own]\nregion = wrong\n" + wrong,
		"[profile own]\nrole_arn = role\nsource_profile = user\n" + right + "[own]\nregion = wrong\n",
		"[profile own]\nservices = all\n[services all]\ns3 =\n  " + right,
	} {
		a := newAccount(t)
		t.Setenv("AWS_ENDPOINT_URL", "")
		must.OK(t, os.Unsetenv("AWS_ENDPOINT_URL_S3")) // s3test.Use restores it
		t.Setenv("AWS_REGION", "")
		t.Setenv("AWS_PROFILE", "own")
		a.file("AWS_CONFIG_FILE", text)
		a.file("AWS_SHARED_CREDENTIALS_FILE", "[own]\nretry_mode = standard\n[user]\naws_access_key_id = user\naws_secret_access_key = x\n")
		s := open(t)
		got, region := aws.ToString(s.api.Options().BaseEndpoint), *s.region.Load()
		if got != "http://127.0.0.1:1" || region == "wrong" {
			t.Errorf("the endpoint is %q, and the region %s, with:\n%s", got, region, text)
		}
	}
}

func TestSettingsOfEarlierReleases(t *testing.T) {
	for _, settings := range []map[string]string{
		{"AWS_PROFILE": "missing"},
		{"AWS_SECRET_ACCESS_KEY": "", "AWS_SECRET_KEY": "x"},
		{"AWS_USE_FIPS_ENDPOINT": "true", "AWS_USE_DUALSTACK_ENDPOINT": "true"},
		{"AWS_REGION": "rack_1"},
	} {
		t.Run(fmt.Sprint(settings), func(t *testing.T) {
			server := s3test.Use(t)
			for name, value := range settings {
				t.Setenv(name, value)
			}
			scope := "/" + os.Getenv("AWS_REGION") + "/s3/"
			server.Inject(s3test.When(func(r *http.Request) bool { return !strings.Contains(r.Header.Get("Authorization"), scope) },
				s3test.Refuse(http.StatusForbidden, "SignatureDoesNotMatch")))
			must.OK(t, must.Err(open(t).List(t.Context())))
		})
	}
}

func TestMissingProfileIsNotReplaced(t *testing.T) {
	newAccount(t).file("AWS_SHARED_CREDENTIALS_FILE", "[default]\naws_access_key_id = other\naws_secret_access_key = x\n")
	t.Setenv("AWS_PROFILE", "missing")
	if _, err := New(t.Context(), URL{Bucket: s3test.Bucket}); err == nil {
		t.Error("the profile that is to have the credentials is missing, and that is accepted")
	}
}

func TestServerSideEncryption(t *testing.T) {
	server := s3test.Use(t)
	t.Setenv(kmsKeyVariable, "alias/backups")
	var encrypted atomic.Int64
	server.Inject(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Header.Get("X-Amz-Server-Side-Encryption") == "aws:kms" && r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id") == "alias/backups" {
			encrypted.Add(1)
		}
		next.ServeHTTP(w, r)
	})
	must.OK(t, errors.Join(objstore.Put(t.Context(), open(t), "small", random(1)), objstore.Put(t.Context(), open(t), "large", random(partBytes+1))))
	if encrypted.Load() != 2 {
		t.Errorf("%d requests asked for encryption, want one for each object", encrypted.Load())
	}
}

func TestInvalidSettings(t *testing.T) {
	for _, settings := range []map[string]string{
		{addressingVariable: "dns"},
		{encryptionVariable: "aes256"},
		{encryptionVariable: "AES256", kmsKeyVariable: "key"},
		{"AWS_CA_BUNDLE": os.DevNull},
	} {
		s3test.Use(t)
		for name, value := range settings {
			t.Setenv(name, value)
		}
		if _, err := New(t.Context(), URL{Bucket: "bucket"}); err == nil {
			t.Errorf("%v is accepted", settings)
		}
	}
}

func TestRegionInAnErrorDocument(t *testing.T) {
	server := s3test.Use(t)
	server.Inject(s3test.When(func(r *http.Request) bool { return !strings.Contains(r.Header.Get("Authorization"), "/private/") },
		func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
			w.WriteHeader(http.StatusBadRequest)
			_, _ = fmt.Fprint(w, "<Error><Code>AuthorizationHeaderMalformed</Code><Region>private</Region></Error>")
		}))
	must.OK(t, objstore.Put(t.Context(), open(t), "x", []byte("data")))
	if got, err := get(t.Context(), open(t), "x"); string(got) != "data" {
		t.Errorf("got %q, %v", got, err)
	}
}

// The SDK would find no section in such a file, and send the backup to AWS.
func TestConfigFileThatIsNotTextIsRefused(t *testing.T) {
	t.Setenv("AWS_CONFIG_FILE", must.TempFile(t, "config", "[\x00d\x00]\x00"))
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", must.TempFile(t, "credentials", ""))
	if _, err := loadConfig(t.Context()); err == nil || !strings.Contains(err.Error(), "save the file as UTF-8") {
		t.Errorf("got %v", err)
	}
}
