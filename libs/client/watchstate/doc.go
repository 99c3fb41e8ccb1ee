// Package watchstate contains the rules of a watch without gaps, as a state
// machine without I/O. Its inputs are the messages that arrive; its outputs are
// the revisions to deliver and the questions to ask. The client drives it with
// NATS, the simulator with its own network.
//
// # The rules
//
// A watch covers a scope: one key, the keys below a prefix, or the whole store.
// Its position is the last one up to which it has every event of the scope.
//
//   - An event at or below the position is a duplicate and is dropped.
//   - An event carries the position S of the previous event in the scope. If S
//     is at or below the watch's position, nothing is missing between the two.
//     Otherwise the watch asks for the history since its position.
//   - A revision is delivered whole, when nothing more of it follows.
//   - A tail is the last position of the scope. If it is after the watch's
//     position, something was lost: ask.
//   - Progress messages are numbered. On a missing number, a lost
//     connection or dropped messages: ask.
//   - Progress does not move the position, because it also arrives while the
//     subscriptions of the scope are not in effect. A quiet watch advances by
//     confirmations: replies that say whether its range has changed. If it
//     has: ask.
//   - Many watches can ask with one kv.sync: Split gives each its answer.
//   - An answer to a question that was asked before an interruption says
//     nothing about what was published since: ask again.
//
// # What it guarantees
//
// Pop returns every event of the watched range after the start, in order, once,
// and one revision at a time, whatever messages are lost, repeated or cut off.
// This requires that history answers are correct, and that the caller
// regularly confirms what is Unconfirmed. Memory is bounded by Limits
// plus one answer plus one revision, or one part: what does not fit is dropped, and comes
// back as history.
//
// The package does not decide when to ask; Question says how urgent it is.
package watchstate
