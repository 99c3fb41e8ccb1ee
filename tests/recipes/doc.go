// Package recipes runs what docs/use/recipes and docs/use/your-nats.md show, as it
// stands there: against a cluster of real processes, some of which are killed meanwhile.
//
// Each recipe comes with a driver in testdata that is called with the servers, a task, a key
// and a number:
//
//   - count KEY N adds one to the number in the key, N times;
//   - follow PREFIX 0 prints each key with its value, and each change, until a value is "end";
//   - lock NAME S holds a lock for S seconds, writes under it, and says how it ended;
//   - errors PREFIX 0, in C, prints the kinds of error for an oversized value and a closed connection.
//
// A language whose client is not on this machine is skipped, with a message. The encoding of keys
// is also tested without a client, in Java and Rust.
package recipes
