package kvjson

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// A member's trouble is told where there is some, and not a word of it elsewhere.
func TestTrouble(t *testing.T) {
	for _, trouble := range []string{"", "its clock is 7s ahead", `"quoted"`} {
		text, err := Marshal(&kvpb.StatusResponse{Members: []*kvpb.Member{{Name: "node-1", Trouble: trouble}}})
		must.OK(t, err)
		if strings.Contains(string(text), `"trouble"`) != (trouble != "") {
			t.Errorf("%q: %s", trouble, text)
		}
		var back kvpb.StatusResponse
		if err := Unmarshal(text, &back); err != nil || back.Members[0].Trouble != trouble {
			t.Errorf("%s: %v %v", text, &back, err)
		}
	}
}
