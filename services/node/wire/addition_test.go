package wire

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
)

func TestHeadersOfAnAddition(t *testing.T) {
	put := must.In(t).Get(parse(api.SubjectPut+"n", nats.Header{api.HeaderAdd: {"+010"}, api.HeaderBound: {"0"}}, nil)).Command.GetPut()
	must.Equal(t, *put.Add, 10)
	must.Equal(t, *put.Bound, 0)

	for name, c := range map[string]struct {
		header nats.Header
		body   string
	}{
		"an empty amount":    {nats.Header{api.HeaderAdd: {""}}, ""},
		"a fraction":         {nats.Header{api.HeaderAdd: {"1.5"}}, ""},
		"65 bits":            {nats.Header{api.HeaderAdd: {"9223372036854775808"}}, ""},
		"an empty bound":     {nats.Header{api.HeaderAdd: {"1"}, api.HeaderBound: {""}}, ""},
		"only a bound":       {nats.Header{api.HeaderBound: {"0"}}, "5"},
		"a value":            {nats.Header{api.HeaderAdd: {"1"}}, "5"},
		"the previous value": {nats.Header{api.HeaderAdd: {"1"}, api.HeaderPrev: {"true"}}, ""},
	} {
		if _, err := parse(api.SubjectPut+"n", c.header, []byte(c.body)); api.KindOf(err) != api.KindBadRequest {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// The sum and the errors reveal the value.
func TestAdditionNeedsToRead(t *testing.T) {
	want := []auth.Need{{Key: []byte("/n")}, {Key: []byte("/n"), Write: true}}
	must.DeepEqual(t, must.In(t).Get(parse(api.SubjectPut+"n", nats.Header{api.HeaderAdd: {"0"}}, nil)).Needs(), want)
	must.DeepEqual(t, must.In(t).Get(parse(api.SubjectTxn, nil, []byte(`{"else":[{"put":{"key":"/n","add":0}}]}`))).Needs(), want)
}

// An older node stops at a field that it does not know, so such a request must not reach the log.
func TestFieldsOfVersion10AreRefusedBeforeProposing(t *testing.T) {
	for _, m := range []*nats.Msg{
		{Subject: api.SubjectPut + "n", Header: nats.Header{api.HeaderAdd: {"0"}}},
		{Subject: api.SubjectTxn, Data: []byte(`{"else":[{"txn":{"then":[{"put":{"key":"/n","add":0}}]}}]}`)},
		{Subject: api.SubjectTxn, Data: []byte(`{"then":[{"txn":{"else":[{"put":{"key":"/n","own_ttl":"-1ms"}}]}}]}`)},
	} {
		members := &command.Roster{Version: uint32(capability.Additions)}
		must.In(t).Get(Find(m.Subject).ParseWithin(m, "", mvcc.LimitsOf(nil), members))
		members.Version--
		if _, err := Find(m.Subject).ParseWithin(m, "", mvcc.LimitsOf(nil), members); api.KindOf(err) != api.KindUnavailable {
			t.Errorf("%v %s: %v", m.Header, m.Data, err)
		}
	}
}
