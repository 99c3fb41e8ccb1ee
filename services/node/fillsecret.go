package node

import (
	"context"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/services/node/statefulset"
)

// fillSecretMain generates the secrets of the Helm chart inside Kubernetes, so that rendering the chart needs no random values.
func fillSecretMain(ctx context.Context, args []string) error {
	fs := svc.Flags("kvorum-node fill-secret")
	keys := fs.StringSlice("keys", []string{"cluster"}, "the keys that the Secret must have, separated by commas")
	name, err := svc.ParseCommand(svc.FlagsOf(Main), fs, args, "NAME")
	if err != nil {
		return err
	}
	set, err := statefulset.Open(name)
	if err != nil {
		return err
	}
	added, err := set.FillSecret(ctx, *keys)
	switch {
	case err != nil:
		return fmt.Errorf("the Secret %s was not filled: %w", name, err)
	case added == nil:
		fmt.Printf("the Secret %s has all keys, and was not changed\n", name)
	default:
		fmt.Printf("generated %s in the Secret %s\n", strings.Join(added, " and "), name)
	}
	return nil
}
