package subcommand

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"strings"
)

// A setting can refer to its value:
//
//	file://PATH                   the contents of a file
//	env://NAME                    an environment variable
//	data:;base64,TEXT             the value itself, which nats context add --embed writes
//	op://VAULT/ITEM/FIELD         a secret in 1Password
//	nsc://OPERATOR/ACCOUNT/USER   the credentials of a user in nsc

// schemeOf splits a reference. The scheme is empty for any other text.
func schemeOf(setting string) (scheme, rest string) {
	for _, prefix := range []string{"file://", "env://", "data:", "op://", "nsc://"} {
		if len(setting) >= len(prefix) && strings.EqualFold(setting[:len(prefix)], prefix) {
			return strings.TrimRight(prefix, ":/"), setting[len(prefix):]
		}
	}
	return "", setting
}

// isFile reports whether a setting that is normally a path names a file.
func isFile(setting string) bool {
	scheme, _ := schemeOf(setting)
	return scheme == "" || scheme == "file"
}

// referencedPath returns the path in a setting, with environment variables and a leading ~ replaced.
func referencedPath(setting string) string {
	_, path := schemeOf(setting)
	path = os.ExpandEnv(path)
	if rest, ok := strings.CutPrefix(path, "~"); ok {
		if u, err := user.Current(); err == nil { // like nats, and unlike os.UserHomeDir, this prefers the user database to $HOME
			return u.HomeDir + rest
		}
	}
	return path
}

// referencedText returns the value to which a setting refers, without final line breaks, or the setting itself if it is no reference.
func referencedText(ctx context.Context, field, setting string) (string, error) {
	scheme, rest := schemeOf(setting)
	if scheme == "" {
		return setting, nil
	}
	value, err := resolveReference(ctx, scheme, rest)
	if err != nil {
		return "", fmt.Errorf("%s: %w", field, err)
	}
	return strings.TrimRight(string(value), "\r\n"), nil
}

func resolveReference(ctx context.Context, scheme, rest string) ([]byte, error) {
	switch scheme {
	case "env":
		if value := os.Getenv(rest); value != "" {
			return []byte(value), nil
		}
		return nil, fmt.Errorf("the variable %q is not set", rest)
	case "data":
		if _, encoded, ok := strings.Cut(rest, ";base64,"); ok {
			return base64.StdEncoding.DecodeString(encoded)
		}
		return nil, errors.New("embedded data must begin with data:;base64,")
	case "op":
		return outputOf(ctx, "op", "read", "op://"+rest)
	case "nsc":
		p, err := nscProfile(ctx, rest)
		if err != nil {
			return nil, err
		}
		return os.ReadFile(p.Creds)
	}
	return os.ReadFile(referencedPath(rest))
}

// nscSettings is what nsc knows of a user.
type nscSettings struct {
	Creds    string `json:"user_creds"` // a path
	Operator struct {
		URLs []string `json:"service"`
	} `json:"operator"`
}

func nscProfile(ctx context.Context, name string) (p nscSettings, err error) {
	_, name = schemeOf(name)
	text, err := outputOf(ctx, "nsc", "generate", "profile", "nsc://"+name)
	if err != nil {
		return p, err
	}
	if err := json.Unmarshal(text, &p); err != nil {
		return p, fmt.Errorf("the output of nsc: %w", err)
	}
	return p, nil
}

// outputOf runs a program, and returns what it prints.
func outputOf(ctx context.Context, program string, args ...string) ([]byte, error) {
	out, err := exec.CommandContext(ctx, program, args...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return nil, fmt.Errorf("%s %s: %w: %s", program, args[0], err, strings.TrimSpace(string(exit.Stderr)))
	}
	return out, err
}
