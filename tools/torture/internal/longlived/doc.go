// Package longlived has the clients of the soak test. They stay connected for the whole run,
// over NATS or etcd's API, and check each answer when it arrives, in constant memory.
//
// That works without a recorded history because the data is predictable: each writer advances
// a sequence, whose keys and values depend only on the number of its last step. Another client
// reads and watches it. Every client also starts new watches and contends for a lock, since
// credentials that have expired may affect only those.
package longlived
