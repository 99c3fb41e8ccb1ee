// Package svc contains what all service binaries share: the entry point with
// its signals and exit codes, the common flags, logging, the memory limit,
// reading secret files, and telling the service manager.
//
// The first signal to stop only cancels the context; a second one ends the
// process at once (UntilSignal says which signals). A failure is one line on
// stderr. The package knows nothing about what the services do, and its only
// state is the process's: the default logger and the settings.
package svc
