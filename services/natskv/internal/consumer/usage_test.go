package consumer

import (
	"errors"
	"strconv"
	"testing"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

// Clients that crash leave durable consumers behind, each from another connection.
func TestDurableConsumersLeaveRoom(t *testing.T) {
	for configBytes, quarter := range map[int]int{100: MaxPerNode / 4, 512 << 10: 128} {
		u := newUsages()
		var all []*consumer
		fill := func(account, durable string, want int) {
			t.Helper()
			before := len(all)
			for {
				c := &consumer{id: ID{Account: account}, sender: fair.Sender{ID: uint64(account[0]) * 1025}, connection: strconv.Itoa(len(all)), config: jsapi.ConsumerConfig{Durable: durable}, configBytes: configBytes}
				if u.admit(c) != nil {
					break
				}
				all = append(all, c)
			}
			if got := len(all) - before; got != want {
				t.Errorf("%s gets %d consumers %q of %d bytes, want %d", account, got, durable, configBytes, want)
			}
		}
		fill("a", "d", quarter)
		fill("b", "d", quarter)
		fill("c", "d", 0)
		fill("a", "", 9*quarter/4) // then it has three times what is left
		fill("c", "", 13*quarter/16)
		for _, c := range all {
			u.charge(c, -1)
		}
		if len(u.byGroup) != 0 || u.consumers.Used() != 0 || u.configBytes.Used() != 0 {
			t.Errorf("%d groups and %d consumers remain", len(u.byGroup), u.consumers.Used())
		}
	}
}

func TestClientsOfAHubHaveTheirOwnLimits(t *testing.T) {
	u := newUsages()
	admit := func(reply, deliver string) error {
		return u.admit(&consumer{connection: connectionOf("leaf", reply, deliver)})
	}
	const imported, inbox = "_R_.HUBHUB.", "_INBOX.processprefix"
	for i := range MaxPerConnection {
		n := strconv.Itoa(i)
		must.OK(t, errors.Join(admit(imported+n, ""), admit(imported+n, inbox+n), admit("_INBOX.direct."+n, "")))
	}
	if err := errors.Join(admit(imported+"x", ""), admit(imported+"x", "_INBOX.anotherprocess")); err != nil {
		t.Errorf("another client of the hub: %v", err)
	}
	if admit(imported+"x", inbox+"x") == nil || admit("_INBOX.direct.x", "") == nil {
		t.Error("a connection exceeds its limit")
	}
}
