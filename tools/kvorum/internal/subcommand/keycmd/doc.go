// Package keycmd has the commands that read and write keys, watch and undo their changes,
// and apply or dump them as files.
package keycmd
