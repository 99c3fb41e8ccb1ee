package s3

// This file supports settings that release 0.4.0 accepted, but that the SDK refuses or ignores.

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/kvorum/kvorum/internal/input"
)

// adaptEnvironment rewrites some AWS environment variables of this process, because the SDK has no options to override them.
func adaptEnvironment() (err error) {
	// Unset empty variables. The SDK would let them override the endpoint in a profile's services section, and connect to AWS.
	for _, name := range []string{"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"} {
		if os.Getenv(name) == "" {
			err = errors.Join(err, os.Unsetenv(name))
		}
	}
	// A missing profile should be an error only if the credentials are to come from it. Otherwise move its name to
	// AWS_DEFAULT_PROFILE, where the SDK tolerates a missing profile.
	profile := os.Getenv("AWS_PROFILE")
	hasID, _ := keyVariables()
	if profile == "default" || (profile != "" && (hasID || os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "")) {
		err = errors.Join(err, os.Setenv("AWS_DEFAULT_PROFILE", profile), os.Unsetenv("AWS_PROFILE"))
	}
	return err
}

// keyVariables reports whether the environment has an access key id and a secret key, under their current or former names.
func keyVariables() (hasID, hasSecret bool) {
	return os.Getenv("AWS_ACCESS_KEY_ID")+os.Getenv("AWS_ACCESS_KEY") != "", os.Getenv("AWS_SECRET_ACCESS_KEY")+os.Getenv("AWS_SECRET_KEY") != ""
}

// credentialsFiles returns the files in which the SDK looks for a profile's section [NAME]. The list includes the config file if
// that file has no section [profile NAME]. Otherwise the SDK would skip a section [NAME] in the config file, and send the backup
// to AWS instead of that section's endpoint.
func credentialsFiles(ctx context.Context, files *decodedFiles) []string {
	credentialsFile := cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), config.DefaultSharedCredentialsFilename())
	profile := cmp.Or(os.Getenv("AWS_PROFILE"), os.Getenv("AWS_DEFAULT_PROFILE"), "default")
	_, err := config.LoadSharedConfigProfile(ctx, profile, func(o *config.LoadSharedConfigOptions) {
		o.ConfigFiles, o.CredentialsFiles = []string{files.path(configFile())}, []string{}
	})
	// If only a role's source profile is missing, an AssumeRoleError wraps the NotExistError. The profile itself then exists.
	_, missing := errors.AsType[config.SharedConfigProfileNotExistError](err)
	_, hasRole := errors.AsType[config.SharedConfigAssumeRoleError](err)
	if missing && !hasRole {
		return []string{files.path(configFile()), files.path(credentialsFile)}
	}
	return []string{files.path(credentialsFile)}
}

func configFile() string {
	return cmp.Or(os.Getenv("AWS_CONFIG_FILE"), config.DefaultSharedConfigFilename())
}

// decodedFiles lets the SDK read configuration files that have a byte order mark. By itself, the SDK would skip their first
// section, and use another identity or endpoint. The SDK takes only paths, so the decoded text is passed through a pipe, which
// leaves no copy of a secret on disk.
type decodedFiles struct {
	pipes []*os.File
	err   error // of a file that is not text, in which the SDK would find no section
}

// path returns a path from which the text of a file can be read once.
func (d *decodedFiles) path(file string) string {
	raw, err := os.ReadFile(file)
	if err != nil {
		return file // the SDK decides whether an unreadable file is an error
	}
	text, err := input.DecodeText(raw)
	if err != nil {
		d.err = fmt.Errorf("%s: %w", file, err)
	}
	if err != nil || bytes.Equal(text, raw) {
		return file
	}
	r, w, err := os.Pipe()
	if err != nil {
		return file
	}
	d.pipes = append(d.pipes, r)
	go func() {
		defer w.Close()
		_, _ = w.Write(text) // fails only after close
	}()
	return fmt.Sprint("/dev/fd/", r.Fd())
}

func (d *decodedFiles) close() {
	for _, r := range d.pipes {
		r.Close()
	}
}
