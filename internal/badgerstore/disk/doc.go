// Package disk has the file operations that package os lacks. Nodes run on Linux. On other systems,
// which are for development, the fallbacks are slower, reserve no space, and do not bypass the page cache.
package disk
