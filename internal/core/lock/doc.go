// Package lock is the deterministic part of locks and elections. Both are a
// queue of contenders for a name. A contender is the key
//
//	NAME / LEASE        the lease as 16 lower-case hex digits
//
// attached to that lease. The contender with the lowest create revision holds
// the name, and that revision is its fence. A queue is therefore ordinary
// state: it survives leader changes, it is ordered by revision, and contenders
// leave it when their lease ends. The contenders of etcd's clients are in the same queue: see package lockkey.
//
// The package builds the transactions that join a queue, leave it and change a
// holder's value, and interprets their responses. A Claim takes a request to join
// from its first command to its answer. Waits are the requests that wait on the leader,
// for their turn or for news of the holder. Their cost does not depend on the length of
// a queue: joining looks up one key, a release looks up who is first, and only the next
// contender is woken.
//
// To be safe, a holder puts the compare Held into its transactions. They fail
// from the revision on at which somebody else, or nobody, holds the name. The
// reply to a lock request alone guarantees nothing: the lease may have ended by
// the time the client reads it.
package lock
