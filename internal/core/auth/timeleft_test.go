package auth

import (
	"reflect"
	"testing"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestTimeLeftNeedsReadOfItsKey(t *testing.T) {
	key := []byte("/a")
	if got := Needs(&kvpb.LeaseInfoRequest{Key: key}, false); !reflect.DeepEqual(got, []Need{{Key: key}}) {
		t.Errorf("it needs %+v", got)
	}
}
