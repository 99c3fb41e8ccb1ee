package s3

// This file keeps settings working that release 0.4.0 accepted, and the SDK refuses or ignores.

import (
	"cmp"
	"context"
	"errors"
	"os"

	"github.com/aws/aws-sdk-go-v2/config"
)

// adaptEnvironment rewrites variables of this process, because the SDK has no options for them.
func adaptEnvironment() (err error) {
	// The SDK lets an empty variable hide the endpoint of a profile's services, and then turns to AWS.
	for _, name := range []string{"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"} {
		if os.Getenv(name) == "" {
			err = errors.Join(err, os.Unsetenv(name))
		}
	}
	// A missing profile is an error only if the credentials are to come from it. The SDK tolerates
	// one that AWS_DEFAULT_PROFILE names.
	profile := os.Getenv("AWS_PROFILE")
	hasID, _ := keyVariables()
	if profile == "default" || profile != "" && (hasID || os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "") {
		err = errors.Join(err, os.Setenv("AWS_DEFAULT_PROFILE", profile), os.Unsetenv("AWS_PROFILE"))
	}
	return err
}

// keyVariables reports which halves of a key the environment has, under their current or former names.
func keyVariables() (hasID, hasSecret bool) {
	return os.Getenv("AWS_ACCESS_KEY_ID")+os.Getenv("AWS_ACCESS_KEY") != "", os.Getenv("AWS_SECRET_ACCESS_KEY")+os.Getenv("AWS_SECRET_KEY") != ""
}

// credentialsFiles returns the files in which the SDK looks for the section [NAME] of a profile.
// They include the config file if that has no [profile NAME]. Otherwise the SDK would skip a
// section [NAME] there, and send the backup to AWS instead of that section's endpoint.
func credentialsFiles(ctx context.Context) []string {
	configFile := cmp.Or(os.Getenv("AWS_CONFIG_FILE"), config.DefaultSharedConfigFilename())
	credentialsFile := cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), config.DefaultSharedCredentialsFilename())
	profile := cmp.Or(os.Getenv("AWS_PROFILE"), os.Getenv("AWS_DEFAULT_PROFILE"), "default")
	_, err := config.LoadSharedConfigProfile(ctx, profile, func(o *config.LoadSharedConfigOptions) {
		o.ConfigFiles, o.CredentialsFiles = []string{configFile}, []string{}
	})
	// The error of a missing source profile wraps this one, and says that the profile itself exists.
	_, missing := errors.AsType[config.SharedConfigProfileNotExistError](err)
	_, hasRole := errors.AsType[config.SharedConfigAssumeRoleError](err)
	if missing && !hasRole {
		return []string{configFile, credentialsFile}
	}
	return []string{credentialsFile}
}
