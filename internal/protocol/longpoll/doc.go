// Package longpoll has the headers with which our own services extend a long poll for committed events.
//
// # Streams
//
// A stream lets a node answer one poll of the fan-out with several pages, so that an
// event does not wait a round trip for the next poll.
//
// Each page is the reply to the poll that the fan-out would have sent next, and has that poll's position in a header. If a page
// is lost, the fan-out polls again. Nodes and fan-outs of releases without streams ignore the headers, and exchange one page per
// poll.
//
// # Large pages
//
// [HeaderWithhold] lets a program that polls the leader for committed events ask it to withhold pages with large values. A
// gateway then reads the withheld events from its own node, which has already received the values through the Raft log. A fan-out
// without subscribers skips those events.
package longpoll
