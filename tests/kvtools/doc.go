// Package kvtools tests the programs that use the NATS KeyValue API: the nats command line,
// nats.c, the KeyValue examples of the recipes, and kvorum import and export nats-kv.
//
// The tests of other projects' clients also run against a JetStream server, which shows that
// their expectations are JetStream's behavior.
package kvtools
