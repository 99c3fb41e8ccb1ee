// Package client tests libs/client over a real NATS server, against a fake
// cluster whose answers each test chooses. This shows what the client does when
// requests are lost, refused or answered late, which a working cluster cannot
// show. A few tests use a real store in this process.
package client
