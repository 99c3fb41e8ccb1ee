// Package wire parses requests and encodes replies, as libs/api/PROTOCOL.md specifies them. It has no state and does no I/O. The
// node decides who answers a request, when, and from which state.
//
// A request takes these steps:
//
//  1. [Find] returns the [Operation] of a subject.
//  2. [Operation.ParseWithin] turns the NATS message into a [Request]. Whether the client sent JSON, protobuf, or a plain value
//     with headers, [Request.Ask] is a message of package kvpb. For a write, the Request also has the command for the Raft log.
//  3. The node checks the permissions that [Request.Needs] lists, and runs the read or proposes the command.
//  4. [Request.Answer], [Request.Result] or [ErrorAnswer] encodes the reply. A successful reply has the form of its request.
//
// Parsing refuses everything that can be refused without reading the state, including unknown fields and unknown Kv- headers. So
// a Request is well formed.
//
// A reply must fit into one NATS message. If the reply to a read does not, its page of results ends early and the client asks for
// the rest. A write has already taken effect when its reply is found to be too large. So that reply omits the values that the
// write has read, and says so in a header.
package wire
