package limits

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

// A flood of large replies is refused while the window still has room for others.
func TestIDsAreShared(t *testing.T) {
	c, room := NewAdmission(), int64(mvcc.IDRoomMax)
	write := func(sender string, priority replica.Priority) error {
		r := &Ticket{control: c, sender: fair.Named(sender), priority: priority}
		err := r.AdmitID(room)
		if err == nil {
			r.ChargeID("id", mvcc.Result{Response: &kvpb.PutResponse{PrevKv: &kvpb.KeyValue{Value: make([]byte, 3800)}}})
			room -= 3900
		}
		return err
	}
	for room > 0 && write("flood", replica.Bulk) == nil {
	}
	if room < mvcc.IDRoomMax/8 || room > mvcc.IDRoomMax/4 {
		t.Errorf("the flood has left %d bytes", room)
	}
	if err := write("other", replica.Light); err != nil {
		t.Errorf("another sender: %v", err)
	}
	room = idReserveBytes / 2
	if plain, urgent := write("new", replica.Light), write("flood", replica.Urgent); api.KindOf(plain) != api.KindOverloaded || urgent != nil {
		t.Errorf("in a nearly full window, a write gets %v and a release %v", plain, urgent)
	}
}
