package keycmd

import (
	"context"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// previewDelete prints and counts the keys that del would delete. It fails if the cluster would refuse the deletion, because
// there are too many keys or a permission is missing.
func previewDelete(ctx context.Context, s *subcommand.Session, what subcommand.Selection, parts bool) (*client.DeleteResult, error) {
	res, first, keyBytes := &client.DeleteResult{}, "", 0
	err := subcommand.Each(s.Client.List(ctx, what.Span(), client.KeysOnly()), 0, func(kv client.KeyValue) error {
		keyBytes += len(kv.Key)
		res.Deleted++
		if first == "" {
			first = kv.Key
		}
		return s.Print(kv.Proto(), subcommand.KeyText(kv.Key))
	})
	switch {
	case err != nil || res.Deleted == 0:
	case !parts && res.Deleted > api.MaxDeleteKeys && (res.Deleted > api.MaxLargeDeleteKeys || keyBytes > api.MaxLargeDeleteBytes):
		err = api.Errorf(api.KindTooLarge, "%d keys are more than one revision can delete: use --parts", res.Deleted)
	default:
		_, err = s.Client.Txn().If(client.ModRevision(first).Equal(changeset.Never)).Then(client.DeleteRange(what.Span())).Commit(ctx)
	}
	return res, err
}
