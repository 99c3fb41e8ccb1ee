package main

// raceEnv builds with the race detector. Instrumented, bcrypt's cipher takes a second for each password, and logins time out.
const raceEnv = `CGO_ENABLED=1 GOFLAGS="$GOFLAGS -gcflags=golang.org/x/crypto/blowfish=-race=false"`

const programPackages = "./tools/kvorum ./services/*/cmd/kvorum-*"

// What phases need.
var (
	programs = []string{"programs"}
	clients  = []string{"programs", "client-packages", "c-example"}
)

// setupPhases build what other phases need. Apart from caches and bin, they write only to the run's directory.
func setupPhases() []phase {
	return []phase{
		{name: "programs", about: "the programs as they ship, and nats-server", slots: 4, steps: []step{{env: largeHeap, script: `
			bin=$TESTRUN_WORK/bin
			mkdir "$bin"
			` + buildPrograms() + `
			go build -ldflags=-w -o "$bin/nats-server" github.com/nats-io/nats-server/v2
			echo "export KVORUM_BIN='$bin' KVORUM_TEST_NATS_SERVER='$bin/nats-server'" >>"$TESTRUN_EXPORTS"`}}},
		{name: "client-packages", about: "the Python and TypeScript packages", slots: 1,
			steps: script(`sh tests/conformance/install.sh "$TESTRUN_WORK/clients" >"$TESTRUN_EXPORTS"`)},
		installExample("c"), installExample("java"), installExample("rust"),
		{name: "race-programs", about: "the programs with the race detector", slots: 4, requires: gcc, steps: []step{{env: raceEnv, script: `
			go build -race -ldflags=-w -o "$TESTRUN_WORK/race/" ` + programPackages + `
			echo "export KVORUM_BIN='$TESTRUN_WORK/race'" >"$TESTRUN_EXPORTS"`}}},
	}
}

func installExample(language string) phase {
	return phase{name: language + "-example", about: "examples/" + language + " with its driver", slots: 1,
		steps: script(`sh tests/conformance/install-examples.sh "$TESTRUN_WORK/` + language + `" ` + language + ` >"$TESTRUN_EXPORTS"`)}
}
