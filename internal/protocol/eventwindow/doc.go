// Package eventwindow keeps the newest events of a store in bounded memory, for readers that are a little
// behind. Nodes, fan-outs, gateways and the KeyValue service each have such a window.
//
// A window knows nothing of compactions or permissions. Its owner decides what a reader may get.
//
// # Skipping blocks
//
// A [KeySet] lets a watch on a rarely changed key range skip whole blocks of consecutive events.
//
// The keys of a block are sorted once, for all watches. Each watch then needs one binary search to
// learn that the block has no event of its range, instead of one comparison for each event.
package eventwindow
