package client

// How watches are implemented
//
// NATS delivers a message at most once, but a Watcher must deliver every event, in order. Package watchstate has the rules that
// detect a gap in one watch. The files watch*.go and listener.go connect those rules to NATS, and share subscriptions and
// requests among all watches of a Client.
//
// Terms:
//
//   - A watch's position is the last position up to which it has every event.
//   - A scope is the smallest set of keys with a subject of its own that covers the watched span: a key, the keys below a
//     prefix, or the whole store. A topic is the pair of subscriptions for one scope: its events and its tails.
//   - A tail is a message with the position of the scope's last event. A watch that lacks that event has lost it.
//   - A progress message is the watch fan-out's numbered heartbeat.
//   - A question is a watch's request for the events after its position.
//
// The parts, of which a Client has one each while any watch is open:
//
//   - The listener (listener.go) owns the subscriptions. Its goroutine decodes each message once, and passes it to the
//     watchstate.State of each watch of the topic. It never waits for a watch's reader.
//   - The scheduler (watch_schedule.go) decides when the watches that have a question ask it.
//   - catchUp (watch_catchup.go) sends the questions: many in one kv.sync request, or each in a kv.history request.
//   - The confirmer (watch_confirm.go) regularly asks the fan-out whether quiet watches have missed an event.
//
// Watcher.mu guards a watch's State. Locks are taken in this order: Client.listening, listener.mu, Watcher.mu, and then the lock
// of the scheduler or of progressWaiters.
