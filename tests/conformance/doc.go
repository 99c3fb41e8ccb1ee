// Package conformance checks that every client library keeps the same guarantees under faults.
//
// The tests own the scenarios and the faults, and package check judges what was recorded. Each
// library has a driver: a process that calls only the public API, and has no retries or assertions
// of its own. The drivers of the packages are in the directory drivers, and Go's is in this package.
//
// TestStandbys needs no drivers. It runs the commands lock and elect, and the loops that the guides print, through faults.
//
// The packages are tested as they are installed. install.sh builds and installs them, and prints the
// variables that tell the tests where they are. Without those, only Go is tested:
//
//	eval "$(sh tests/conformance/install.sh /tmp/clients)"
//	go test ./tests/conformance
//	go test ./tests/conformance -run TestFaults -faults.time 10m -timeout 0
//
// In a clone with its history, it also installs the packages of each release since 0.5.0. The programs "names" in
// the directory drivers list the public API of any version.
//
// install-examples.sh does the same for the projects in the directory examples. They offer less than
// the packages, and examples_test.go lists the scenarios that each has to pass:
//
//	eval "$(sh tests/conformance/install-examples.sh /tmp/examples c java rust)"
//
// bench.sh measures the installed packages, for "make bench-clients".
//
// # The protocol of a driver
//
// A driver reads one JSON command per line, runs commands concurrently, and writes JSON replies with
// the command's id. The types command and reply define the fields. Keys and values are base64, and
// times are microseconds of CLOCK_MONOTONIC, which all processes share. A failure is a reply with the
// error's kind. The last reply to a command has "done".
//
//	connect   opens the client with servers, and optionally timeout, subject_prefix, allow_offline, creds, token_file
//	          and secrets: a directory with ca.crt, app.crt, app.key and the password of the user app. If the variable
//	          KVORUM_TEST_BORROW is set, the driver makes the NATS connection itself
//	put, get, delete, list
//	swap      a transaction: puts value into all keys if the first has mod revision "revision"
//	watch     follows the prefix key after "revision": replies once it is open, and for each change
//	view      opens a view of the prefix key, with the cache file "path" if that is set
//	snapshot  returns the entries and the state of the view "target"
//	follow    only in C: replies with the state of key, and again when that has changed
//	close     only in C: closes the connection
//	lock      waits for the lock key, up to timeout if that is set, or with "try" not at all; replies with the fence
//	lease     grants a lease, and puts key with it; replies once that is done
//	fenced    puts key under the lock of the command "target", even if that has ended
//	stop      releases the lock or lease of the command "target"
//	block     blocks the application's thread, replies, and continues once the file "path" exists
//	fork      forks a child that tries to use the lock "target", and then puts key
//
// While a driver holds a lock or a lease, it asks the library every few milliseconds whether that is
// still so. Its last reply has the first and the last time at which the answer was yes.
package conformance
