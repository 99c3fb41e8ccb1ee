package etcdauth

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestExpiry(t *testing.T) {
	var c sessionCache
	for token, sliding := range map[string]bool{"used": true, "unused": true, "fixed": false} {
		c.Add(token, cachedSession{Token: "session " + token, TTL: 10 * time.Second, Sliding: sliding}, time.Unix(0, 0))
	}
	for _, step := range []struct {
		at    int64
		token string
		valid bool
	}{
		{0, "unknown", false}, {9, "used", true}, {9, "fixed", true}, {10, "fixed", false}, {10, "unused", false},
		{18, "used", true}, {27, "used", true}, {37, "used", false}, {38, "used", false},
	} {
		if got, ok := c.Use(step.token, time.Unix(step.at, 0)); ok != step.valid || ok && got.Token != "session "+step.token {
			t.Errorf("%+v: got %q, %v", step, got.Token, ok)
		}
	}
}

func TestBounded(t *testing.T) {
	var c sessionCache
	now, s := time.Unix(0, 0), cachedSession{TTL: time.Hour}
	for i := range sessionsMax + 10 {
		c.Add(strconv.Itoa(i), s, now)
		if _, ok := c.Use("0", now); !ok {
			t.Fatalf("a token in use was dropped after %d others", i)
		}
	}
	if len(c.entries) != sessionsMax {
		t.Errorf("%d entries, want %d", len(c.entries), sessionsMax)
	}
	for range 2 {
		c.Add("new", s, now.Add(time.Hour))
	}
	if len(c.entries) != 1 || c.order.Len() != 1 {
		t.Errorf("%d entries and %d list elements after the others expired", len(c.entries), c.order.Len())
	}
}

func TestBytesAreBounded(t *testing.T) {
	var c sessionCache
	s := cachedSession{Token: strings.Repeat("t", sessionBytesMax/8), TTL: time.Hour}
	for i := range 20 {
		c.Add(strconv.Itoa(i), s, time.Unix(0, 0))
	}
	if len(c.entries) != 7 {
		t.Errorf("%d entries, want 7", len(c.entries))
	}
}
