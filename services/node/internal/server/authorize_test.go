package server

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/wire"
)

// The retry of the request that enabled authentication reaches the applier, which has its reply.
// Other requests with passwords are refused before they are hashed.
func TestPrecheckPassesRetryOfEnable(t *testing.T) {
	state := auth.NewState()
	state.Settings.Enabled = true
	add := &kvpb.AuthChange{Change: &kvpb.AuthChange_AddUser{AddUser: &kvpb.Login{Name: "root", Password: "root"}}}
	enable := &kvpb.AuthChange{Change: &kvpb.AuthChange_Enable{Enable: &kvpb.Switch{}}}
	for passes, changes := range map[bool][]*kvpb.AuthChange{true: {add, enable}, false: {add}} {
		ask := &kvpb.AuthChangeRequest{Changes: changes}
		r := &request{}
		r.Parsed = &wire.Request{Ask: ask, MsgID: "id", Principal: auth.Anonymous,
			Command: &command.Command{Op: &command.Command_Auth{Auth: ask}}}
		if err := r.Precheck(auth.NewView(state)); (err == nil) != passes {
			t.Errorf("%d changes: %v", len(changes), err)
		}
	}
}
