// Package natsx holds the code that depends on nats-server beyond its documented API, and lists the other such dependencies in
// natsbus. The compiler checks none of these dependencies, so TestServerVersion pins the tested version. A program that was
// linked with another version checks at startup that the private fields exist, and that nats-server still has the behavior on
// which safety or a limit depends: see Verify. docs/internals/private-apis.md says which public API would replace each use. Do
// not add further uses.
//
// To support another version of nats-server, check each item below against the changes since the last tested version, adapt the
// code, and change testedVersion. Then run "make test-newest". Also read the changes of the module nkeys, which is upgraded with
// nats-server.
//
// # Unexported fields (fields.go)
//
//   - Server.mu, routes and accRoutes, and client.mu and nc: RouteConns.
//   - client.ping.out, the number of unanswered pings: ResetRoutePings.
//   - client.mpay: SetMaxPayload.
//   - client.flags with the value of infoReceived: FreezeLeafInfo.
//
// # Unexported fields (limits.go)
//
//   - client.out.mp, at three quarters of which a route stalls its producers: ThrottleProducers.
//   - client.out.wdl, and client.ping.tmr, which only its own function sets after the handshake: DisableTimeouts.
//   - client.subs and msubs, and subscription.subject: Subjects, Counters and SetMaxSubscriptions.
//   - client.out.nb and pb: QueueError.
//   - client.rtt, which a PONG sets, and without which Connz and the timer send a PING: RequestPing and Answered.
//
// # Unexported fields (flow.go)
//
//   - stats.inClientMsgs and outBytes of the server, and stats.inMsgs and outMsgs of a client: ClientMessages, SentBytes and Counters.
//   - client.in.rts, which keeps the routes of a message until the next one: LastRoute.
//   - client.out.sg, which wakes the writer and is nil after a close, and client.ping.out, which any PONG resets: KeepAlive.
//   - A client's goroutine holds no lock while it reads from client.nc, and takes client.mu after each read: PauseReading.
//
// # Unexported fields (reads.go)
//
//   - client.nc, which the client's goroutine loads again after each read, the field conn of Go's tls.Conn, and tlsMixConn: InterceptReads.
//   - client.msgBuf, which only that goroutine uses, and whose capacity is that of the whole message, and client.pa.subject and reply: Partial.
//   - client.acc, and subscription.nm, which counts deliveries under the client's lock: Inbox.
//   - client.out.mp and pb: SetMaxPending, Queued, Unwritten and Backlog.
//
// # Unexported fields (interest.go)
//
//   - Account.sl, SublistResult.psubs and qsubs, subscription.client and queue, and client.route: Interest.
//   - Account.mu and rm, whose keys have the subject as their second word: Interest.AnyLocal.
//   - leaf.remoteAccName: LeafAccount. leaf.remoteServer and client.acc: LeafNames. client.ping and rtt, as above: Ping and PostponePing.
//
// # Log texts (log.go)
//
//   - RouteClosed, LeafConnected, ParseViolation and FailedHandshake report events for which there
//     is no API. The callers of LeafConnected and ParseViolation need the server to log on the
//     connection's goroutine, without a lock, before it reads the next message.
//   - WithoutInput, WithoutConnection, UnknownAccount, OwnSlowConsumer, Expected and Meaning shape the node's log.
//
// # The identity of routes (routes.go)
//
//   - client.route.didSolicit and retry, which decide whether a closed route is dialed again: StopRedialing.
//   - A server sends its route permissions in every INFO, also after a reload, and the other keeps them in its options.
//   - The debug message of RouteRegistered is logged on the connection's goroutine, with no lock but that of the log.
//
// # Reloading options (reload.go)
//
//   - ReloadOptions authenticates every client again, on its caller's goroutine: Reloader.
//   - It also rewrites every client's account, without excluding logins: Reloader.Register.
//
// # The route protocol (in natsbus)
//
//   - Package localroute speaks it: CONNECT, INFO with gossip_mode, RS+, RS-, RMSG, HMSG, and the reply
//     suffix @SUBJECT that JetStream uses to deliver under another subject. It announces neither ln nor
//     lnoc, so it gets no LMSG.
//   - examine.go reads a route's INFO, sends CONNECT, and interprets the text of -ERR.
//
// # Behavior (in natsbus)
//
//   - client.go: with TrustedKeys, a reload leaves accounts and their imports alone.
//   - client.go, operations.go: mappings are tried in order, and AddMapping replaces one in its place.
//   - client.go: the ids of routes increase.
//   - handover: the server goes on reading from a connection whose writes block, and keeps its routes in lame duck mode.
//   - subscribers.go: a message from a route goes to no other route, is not mapped, and waits for no slow client.
//     It reaches only the queue groups that it names, on a line of up to 16 times MaxControlLine.
//   - routes.go: routes are compared by URL, and a reload sorts them in place.
//   - neighbours.go: the server drops a route to its own port at any address of its machine.
//   - accounts/imports.go, replies.go: mappings precede imports and apply to replies; replies to imported
//     requests travel below _R_; the first imported request can lose its reply.
//   - logins/accounts.go: empty claims remove the imports and mappings of an account, and leave it usable.
//   - accounts/accounts.go: an imported request names its account in the header Nats-Request-Info.
//   - logins/inboxguard.go: RegisterUser without an account only replaces a connection's permissions.
//   - leafs/guard.go: the server refuses white space in a leaf node's cluster name; Leafz lists a link before LeafConnected.
//   - listeners.go: isolated leaf nodes get imported messages, and no others from each other.
//   - listeners.go: Advertise may have spaces in its host, and a leaf node skips an address that it cannot parse.
package natsx
