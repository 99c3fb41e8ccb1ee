package supervisor

import (
	"context"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
)

func TestSupervisorMarkIsNotInherited(t *testing.T) {
	t.Setenv(variable, "1")
	if !IsSupervisor() || os.Getenv(variable) != "" {
		t.Error("the mark was not recognized, or is still in the environment")
	}
}

func TestEachDirectSignalMatchesOneForwardedSignal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own, received := make(chan os.Signal, 2), map[os.Signal]int{}
		own <- syscall.SIGQUIT
		own <- syscall.SIGINT
		if !sentToGroup(syscall.SIGINT, own, received) || !sentToGroup(syscall.SIGQUIT, own, received) {
			t.Error("a signal of the process group was not recognized")
		}
		if sentToGroup(syscall.SIGINT, own, received) {
			t.Error("a signal for the parent alone was taken for one of the process group")
		}
	})
}

func TestRelayStopsOnSIGTERMAndWithoutItsParent(t *testing.T) {
	for name, c := range map[string]struct {
		own, forwarded syscall.Signal
		stops          bool
	}{
		"SIGTERM of the parent":     {forwarded: syscall.SIGTERM, stops: true},
		"SIGTERM of the supervisor": {own: syscall.SIGTERM, stops: true},
		"SIGPIPE of the parent":     {forwarded: syscall.SIGPIPE},
		"SIGUSR1 of the supervisor": {own: syscall.SIGUSR1},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &Relay{}
			r.stopping, r.stop = context.WithCancel(t.Context())
			own, forwarded := make(chan os.Signal), make(chan syscall.Signal)
			go r.run(own, forwarded)
			if c.own != 0 {
				own <- c.own
			} else {
				forwarded <- c.forwarded
			}
			synctest.Wait()
			stops := r.stopping.Err() != nil
			if stops != c.stops {
				t.Errorf("%s: the relay stops: %v", name, stops)
			}
			close(forwarded)
			synctest.Wait()
			if r.stopping.Err() == nil {
				t.Errorf("%s: the relay outlives its parent", name)
			}
		})
	}
}
