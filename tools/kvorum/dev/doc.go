// Package dev implements "kvorum dev", which runs a whole cluster on this
// machine. Each storage node, each fan-out replica, the gateway for etcd's
// clients and the console is a separate child process, so that you can kill and restart each of
// them, as in production. Each node also speaks etcd's API itself, at a port that dev
// chooses, keeps and prints.
//
// The children end when dev ends. A data folder is used by one dev at a time.
// "ready" is printed after every node and the fan-out have answered. Dev does not
// restart children by itself. Do not use it in production: all replicas share one
// machine and one disk.
//
// Each child logs to a file in the data folder. Its warnings and errors also appear on dev's stderr.
//
// With another --nodes than before, the cluster grows or shrinks, while its clients go
// on. New nodes join it one after the other; the last ones are removed from it, and then
// their folders. If a dev runs in the data folder already, the second one asks it for that
// through the file dev.request, prints its answer and ends; the other flags are those of
// the one that runs, which also starts its nodes that had ended. What was interrupted goes
// on at the next start. What the cluster refuses to remove stays.
//
// With --secure, there is a CA in the data folder. Each process gets a certificate at each
// start, and once the cluster is ready, users are enabled, with root as the first one. It
// is as safe as the data folder, which has all keys and passwords.
package dev
