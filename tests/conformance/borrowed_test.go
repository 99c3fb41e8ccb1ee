package conformance

import "testing"

// TestBorrowedConnection runs the scenarios that depend on the connection with one that the driver has made itself.
func TestBorrowedConnection(t *testing.T) {
	t.Parallel()
	selected := map[string]scenario{"reconnect": reconnect}
	for _, name := range []string{"lost reply", "lost events", "restore", "cut off holder", "hung node", "hub"} {
		selected[name] = scenarios[name]
	}
	for _, l := range []library{pythonLibrary("python-asyncio", "aio.py"), typeScriptLibrary()} {
		t.Run(l.name, func(t *testing.T) {
			l.require(t)
			t.Parallel()
			l.env = []string{"KVORUM_TEST_BORROW=1"}
			runScenarios(t, l, selected, concurrentScenarios)
		})
	}
}

// reconnect checks that a watch, a view and a lock outlast a lost connection, and that the view reports it.
func reconnect(s *scene) error {
	p := startProxy(s.t, s.cluster.URLs)
	a := s.startApplication(lockName, command{Servers: p.urls[0], Timeout: longTTL})
	p.setCut(true)
	s.awaitState(a.driver, a.view, "the view to report the outage", func(r reply) bool { return r.Delay != "" })
	s.put(watched+"meanwhile", "")
	p.setCut(false)
	return s.judgeApplication(a, "a reconnect")
}
