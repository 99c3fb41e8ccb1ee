package upstream

import (
	"context"
	"time"
)

// hedge calls first and, if that takes longer than delay, also calls second. It returns the result of the call that ends first,
// after the other call has been cancelled and has returned.
func hedge[T any](ctx context.Context, delay time.Duration, first, second func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var other T
	var otherErr error
	done := make(chan struct{})
	timer := time.AfterFunc(delay, func() {
		defer close(done)
		other, otherErr = second(ctx)
		cancel()
	})
	result, err := first(ctx)
	if timer.Stop() {
		return result, err
	}
	overtaken := err != nil && ctx.Err() != nil
	cancel()
	<-done
	if overtaken {
		return other, otherErr
	}
	return result, err
}
