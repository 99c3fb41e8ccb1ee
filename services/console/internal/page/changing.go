package page

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// ConfirmChanging is Confirm for a target that may be written more often than a person can confirm its state. After a conflict,
// the form also offers to continue regardless of the state. That requires only the same store and the same identity, which
// distinguishes the target from a later one of the same name.
func (f *FormView) ConfirmChanging(v *Visit, apply func() error, identity any, state ...any) error {
	from, err := v.Exchange(v.Ctx, api.SubjectAuthStatus, &kvpb.AuthStatusRequest{}, new(kvpb.AuthStatusResponse))
	if err != nil {
		return err
	}
	f.Target = fingerprint([]any{from.ClusterUID, identity})
	f.Confirm(apply, f.Target, state)
	f.Changing = f.Get("target") == f.Target && (f.Get("seen") != f.Seen || f.Forced())
	return nil
}

// Forced reports whether the visitor has chosen to continue although the target is changing.
func (f *FormView) Forced() bool {
	return f.Get("do") == "force" && f.Target != "" && f.Get("target") == f.Target
}
