package cli

import (
	"context"

	"github.com/kvorum/kvorum/internal/changeset"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// previewDelete prints and counts the keys that del would delete. It fails if the cluster would
// refuse that for their number or for a missing permission.
func previewDelete(ctx context.Context, s *session, what selection, parts bool) (*client.DeleteResult, error) {
	res, first := &client.DeleteResult{}, ""
	err := each(s.client.List(ctx, what.Span(), client.KeysOnly()), 0, func(kv client.KeyValue) error {
		if res.Deleted++; first == "" {
			first = kv.Key
		}
		return s.print(kv.Proto(), keyText(kv.Key))
	})
	switch {
	case err != nil || res.Deleted == 0:
	case res.Deleted > api.MaxDeleteKeys && !parts:
		err = api.Errorf(api.KindTooLarge, "%d keys are more than one revision can delete: use --parts", res.Deleted)
	default:
		_, err = s.client.Txn().If(client.ModRevision(first).Equal(changeset.Never)).Then(client.DeleteRange(what.Span())).Commit(ctx)
	}
	return res, err
}
