package check

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestSubscriptions(t *testing.T) {
	var events []*kvpb.Event // of the revisions 1 to 6
	for i, key := range []string{"/a", "/a", "/b", "/a", "/a", "/b"} {
		events = append(events, &kvpb.Event{Kv: &kvpb.KeyValue{Key: []byte(key), Value: []byte{byte(i)}, ModRevision: int64(i + 1)}})
	}
	events[5].Type = kvpb.Event_DELETE
	leaf := func(s *Subscription) { s.Leaf = true }
	for name, c := range map[string]struct {
		revisions []int
		change    func(*Subscription)
		want      string
	}{
		"complete":               {[]int{4, 5, 6}, nil, ""},
		"earlier event":          {[]int{2, 4, 5, 6}, nil, ""},
		"outdated earlier event": {[]int{1, 4, 5, 6}, nil, "missed"},
		"first missed":           {[]int{5, 6}, nil, "missed"},
		"last missed":            {[]int{4, 5}, nil, "missed"},
		"closed":                 {[]int{4}, func(s *Subscription) { s.Through = api.Position{} }, ""},
		"closed after a gap":     {[]int{4, 6}, func(s *Subscription) { s.Through = api.Position{} }, "missed"},
		"repeated":               {[]int{4, 5, 4, 6}, nil, "repeated"},
		"reordered":              {[]int{5, 4, 6}, nil, "out of order"},
		"one key":                {[]int{6}, func(s *Subscription) { s.Subject = s.Messages[0].Subject }, ""},
		"other value":            {[]int{4, 5, 6}, func(s *Subscription) { s.Messages[0].Checksum++ }, "never committed"},
		"notice":                 {[]int{4, 5, 6}, func(s *Subscription) { s.Messages[0].Event, s.Messages[0].Checksum = "", 1 }, ""},
		"leaf":                   {[]int{6, 5, 1, 5}, leaf, ""},
		"leaf, old value":        {[]int{5, 6, 4}, leaf, "old value"},
		"leaf, key missed":       {[]int{5}, leaf, "missed"},
		"leaf, compacted delete": {[]int{5}, func(s *Subscription) { s.Leaf, s.Compacted = true, 7 }, ""},
		"leaf, compacted put":    {[]int{6}, func(s *Subscription) { s.Leaf, s.Compacted = true, 7 }, "missed"},
	} {
		s := Subscription{Subject: api.SubjectWatch + ">", After: 3, Through: api.End(6)}
		for _, revision := range c.revisions {
			s.Messages = append(s.Messages, messageOf(events[revision-1]))
		}
		if c.change != nil {
			c.change(&s)
		}
		err := Subscriptions(0, events, []Subscription{s})
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}
