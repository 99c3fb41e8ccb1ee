// Package console is a web page for people who run a Kvorum cluster or use it:
// members and requests, keys and their history, changes as they come, leases and locks,
// and the management of users, roles, buckets, retention rules and quotas.
//
// It is an ordinary client without state of its own: everything that it shows comes
// from libs/client, so it can do nothing that other clients cannot. While users count,
// everybody logs in, and each session has its own connection to the cluster, with the
// rights of its user and nobody else's.
//
// A page is made on the server, from one of the templates in assets, within pageTimeout.
// Only an undo may take longer (undo.go).
// The script renews parts of a page, by getting the same page again, and sets the viewer's
// choice to hide values; without it everything else works.
//
// What a page changes, it changes under the condition that the key is as the person has seen it
// (edit.go, delete.go, history.go). Every other action is a form (form.go), and every list that
// leads to one is a table (table.go).
//
// Keys and values are bytes of others. They reach a page through html/template only, and
// what is no text is shown as escapes (internal/display). Keys travel in the queries of URLs, in
// which every byte can be written; forms have them in their action, because what stands
// in a field comes back as text.
//
// Other sites are kept out by guard.go: requests that change something must come from a
// page of this console, and a console on a loopback address answers to loopback names only.
package console
