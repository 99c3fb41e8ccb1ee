package conformance

import (
	"maps"
	"os"
	"path/filepath"
)

// example says what one of the projects in the directory examples offers, which is less than a package does.
type example struct {
	main      []string // the command of its main program
	scenarios map[string]scenario
	// prefixWatch: it follows every change below a prefix, and not only the newest state of one key.
	prefixWatch bool
}

// exampleScenarios returns the scenarios of every example. These of the packages are left out:
//
//   - "keys" and "errors" need notes, TTLs, transactions and keys that fit on no subject. "text keys" and
//     "refusals" replace them.
//   - "cut off holder" needs a lease without a lock. "cut off lock" replaces it.
//   - "hub" needs a subject prefix, and "blocked" and "fork" are about Python.
func exampleScenarios() map[string]scenario {
	return map[string]scenario{
		"text keys":       textKeys,
		"refusals":        refusals,
		"lost reply":      lostReply,
		"conditional put": conditionalPut,
		"unknown write":   unknownWrite,
		"deleted key":     deletedKey,
		"revoked lease":   revokedLease,
		"unaware holder":  unawareHolder,
		"waiter timeout":  waiterTimeout,
		"lost place":      lostPlace,
		"paused holder":   pausedHolder,
		"cut off lock":    cutOffLock,
		"restored lock":   restoredLock,
		"hung node":       hungNode,
	}
}

// prefixWatchScenarios are those of Java and Rust.
var prefixWatchScenarios = map[string]scenario{
	"prefixes":       prefixes,
	"lost events":    lostEvents,
	"large revision": largeRevision,
	"compaction":     compaction,
	"restore":        restore,
	"new store":      newStore,
	"revoked rights": revokedRights,
}

// cScenarios replace those, because C follows one key, and needs no history for that.
var cScenarios = map[string]scenario{
	"followed key":     followedKey,
	"unreadable key":   unreadableKey,
	"closed client":    closedClient,
	"key of new store": keyOfNewStore,
}

func exampleLibraries() []library {
	c, java, rust := os.Getenv("KVORUM_TEST_C_EXAMPLE"), os.Getenv("KVORUM_TEST_JAVA_EXAMPLE"), os.Getenv("KVORUM_TEST_RUST_EXAMPLE")
	jvm := func(class string) []string {
		classes := filepath.Join(java, "target", "classes") + ":" + filepath.Join(java, "target", "dependency", "*")
		// The options shorten the start.
		return []string{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classes, class}
	}
	return []library{
		exampleLibrary("c", c, []string{filepath.Join(c, "driver")},
			example{main: []string{filepath.Join(c, "example")}, scenarios: cScenarios}),
		exampleLibrary("java", java, jvm("example.Driver"),
			example{main: jvm("example.Main"), scenarios: prefixWatchScenarios, prefixWatch: true}),
		exampleLibrary("rust", rust, []string{filepath.Join(rust, "driver")},
			example{main: []string{filepath.Join(rust, "kvorum-example")}, scenarios: prefixWatchScenarios, prefixWatch: true}),
	}
}

// exampleLibrary adds the scenarios of every example to those of e. dir is empty unless the example is built.
func exampleLibrary(name, dir string, driver []string, e example) library {
	all := exampleScenarios()
	maps.Copy(all, e.scenarios)
	e.scenarios = all
	l := library{name: name, argv: driver, example: &e}
	if dir == "" {
		l.missing = "examples/" + name + " is not built: see tests/conformance/doc.go"
	}
	return l
}

// scenarios returns those that the library has to pass.
func (l library) scenarios() map[string]scenario {
	if l.example != nil {
		return l.example.scenarios
	}
	return scenarios
}

func (l library) watchesPrefixes() bool { return l.example == nil || l.example.prefixWatch }
