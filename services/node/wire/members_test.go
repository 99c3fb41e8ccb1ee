package wire

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
)

// Changes of the members are refused before anybody is asked where they make no sense.
func TestParseMembers(t *testing.T) {
	for name, c := range map[string]struct{ subject, body, want string }{
		"a new node":          {api.SubjectMemberAdd, `{"name":"n","incarnation":"0000000000000001","peer_address":"host:1"}`, ""},
		"a place":             {api.SubjectMemberAdd, `{"peer_address":"[::1]:7000"}`, ""},
		"nowhere":             {api.SubjectMemberAdd, `{"name":"n","incarnation":"0000000000000001"}`, "peer_address is missing"},
		"no incarnation":      {api.SubjectMemberAdd, `{"name":"n","peer_address":"host:1"}`, "incarnation is missing"},
		"a name with a dot":   {api.SubjectMemberAdd, `{"name":"n.1","incarnation":"0000000000000001","peer_address":"host:1"}`, "invalid node name"},
		"a long name":         {api.SubjectMemberAdd, `{"name":"` + strings.Repeat("n", 129) + `","incarnation":"0000000000000001","peer_address":"host:1"}`, "129 bytes"},
		"a URL":               {api.SubjectMemberAdd, `{"peer_address":"http://host:1"}`, "not HOST:PORT"},
		"no port":             {api.SubjectMemberAdd, `{"peer_address":"host:0"}`, "not HOST:PORT"},
		"no such port":        {api.SubjectMemberAdd, `{"peer_address":"host:65536"}`, "not HOST:PORT"},
		"another bad address": {api.SubjectMemberUpdate, `{"name":"n","client_address":"host"}`, "not HOST:PORT"},
		"nobody":              {api.SubjectMemberRemove, `{}`, "by name or by id"},
		"in two ways":         {api.SubjectMemberPromote, `{"name":"n","id":"0000000000000001"}`, "by name or by id"},
	} {
		_, err := parse(c.subject, nil, []byte(c.body))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
