// Package keys has the console's pages for keys: lists, search, values, history and live changes, and editing, deleting and undoing.
//
// A page changes a key only on the condition that the key is still as the visitor has seen it.
package keys
