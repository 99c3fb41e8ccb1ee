// Package check judges recorded histories: what the clients of a cluster asked
// and were told, what its watches delivered, and what was committed. The
// simulator and the torture test of real processes record the same things, and
// this package judges both.
//
// It does not need to know how the cluster works. It compares what clients saw
// with what the documentation promises (libs/api/PROTOCOL.md). Every function
// returns nil, or an error that names the operations in question.
//
// Linearizability is checked by porcupine (github.com/anishathalye/porcupine),
// an established checker. The search is cheap because all events are known:
// they give the store's contents at every revision, and so the place of every
// answer by its revision. Only short windows are left to search, with a state
// of two numbers.
//
// A recorder has to
//
//   - put unique values
//   - record every request that may have reached the cluster, those without an
//     answer as Unknown
//   - read the events at the end
//
// A long run is judged in parts. The next part begins with Start, the state in
// which the previous one ended, and includes its Unknown requests.
package check
