package consumer

import (
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

func newUnacked(nodeBytes *fair.Pool) *unacked {
	return &unacked{config: &jsapi.ConsumerConfig{AckPolicy: jsapi.AckExplicit, AckWait: time.Minute, MaxAckPending: 20_000}, nodeBytes: nodeBytes}
}

func TestUnackedBytesAreBounded(t *testing.T) {
	nodeBytes := fair.NewPool(unackedBytesPerNode)
	e := &jsapi.Entry{Subject: strings.Repeat("k", 4096-unackedOverhead), Value: []byte("v")}
	var all []*unacked
	for i := range unackedBytesPerNode/unackedBytesMax + 1 {
		u, want := newUnacked(nodeBytes), unackedBytesMax/4096
		if i == unackedBytesPerNode/unackedBytesMax {
			want = 1
		}
		for u.room() > 0 {
			u.add(e, int64(len(u.all)+1), time.Now())
		}
		all = append(all, u)
		if len(u.all) != want || u.all[0].Value != nil {
			t.Fatalf("consumer %d has %d entries, want %d without values", i+1, len(u.all), want)
		}
	}
	other := newUnacked(nodeBytes)
	other.sender = fair.Named("other")
	other.add(e, 1, time.Now())
	if other.room() == 0 {
		t.Error("another sender's consumer has no room")
	}
	for _, u := range append(all, other) {
		u.remove(0, len(u.all))
	}
	if n := nodeBytes.Used(); n != 0 {
		t.Errorf("%d bytes are left", n)
	}
}

func TestProgressAndDelay(t *testing.T) {
	u, start := newUnacked(fair.NewPool(unackedBytesPerNode)), time.Now()
	u.add(&jsapi.Entry{}, 1, start)
	for _, step := range []struct {
		at  time.Duration
		ack *jsapi.Ack
		due bool
	}{
		{59 * time.Second, nil, false},
		{60 * time.Second, nil, true},
		{61 * time.Second, &jsapi.Ack{Kind: jsapi.AckProgress}, false},
		{120 * time.Second, nil, false},
		{121 * time.Second, nil, true},
		{122 * time.Second, &jsapi.Ack{Kind: jsapi.AckNegative, Delay: time.Second}, false},
		{123 * time.Second, nil, true},
		{124 * time.Second, &jsapi.Ack{Kind: jsapi.AckDone}, false},
	} {
		if step.ack != nil {
			step.ack.First = 1
			u.apply(*step.ack, start.Add(step.at))
		}
		if due := u.next(start.Add(step.at)) != nil; due != step.due {
			t.Fatalf("after %v, the entry is due: %v", step.at, due)
		}
	}
}
