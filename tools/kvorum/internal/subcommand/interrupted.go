package subcommand

import (
	"context"
	"errors"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
)

// ExplainInterruption rewords the error of a command that a signal has interrupted. The client reports an abandoned request as a
// timeout, which would blame the cluster. Details that the command has added to the error are kept, such as the number of keys
// that it had deleted.
func ExplainInterruption(ctx context.Context, err error) error {
	if err == nil || ctx.Err() == nil {
		return err
	}
	text, reason := OneLine(err), ErrInterrupted.Error()
	if timeout, ok := errors.AsType[*api.Error](err); ok && timeout.Kind == api.KindTimeout {
		if strings.Contains(timeout.Message, "may have taken effect") {
			reason += ": the last write may have taken effect"
		}
		return errors.New(strings.Replace(text, OneLine(timeout), reason, 1))
	}
	if errors.Is(err, context.Canceled) && api.KindOf(err) == api.KindUnavailable { // the error of the last attempt may still say what is wrong
		return errors.New(strings.Replace(text, string(api.KindUnavailable), reason, 1))
	}
	if errors.Is(err, context.Canceled) && api.KindOf(err) == "" {
		return errors.New(strings.Replace(text, context.Canceled.Error(), reason, 1))
	}
	return err
}
