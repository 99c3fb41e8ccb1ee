// Package console is a web interface for people who run or use a Kvorum cluster. It shows members and requests, keys and their
// history, live changes, leases and locks. It also manages users, roles, buckets, retention rules and quotas.
//
// The console is an ordinary client, and stores no data of its own. Everything that it shows comes from libs/client, so it can do
// nothing that other clients cannot. While authentication is enabled, every visitor logs in, and each session has its own
// connection to the cluster, with only its user's permissions.
//
// This package wires the pages together, and has the login and the overview. The other pages are in internal/keys and
// internal/manage, and what they share is in internal/page. Pages are rendered on the server. The console's JavaScript keeps
// pages current or marks them as out of date, submits forms in place, keeps drafts, and stores the viewer's choice to hide values.
// Everything else works without JavaScript.
//
// Keys and values are untrusted bytes. They reach a page only through html/template, and bytes that are not text are shown as
// escape sequences (internal/display). Keys are passed in the query of a URL, which can encode any byte. A form passes the key
// that it changes in its action URL, because browsers alter the content of a field that is not plain text.
//
// guard.go keeps other sites out. A request that changes something must come from a page of this console, and a console on a
// loopback address answers only to loopback host names.
package console
