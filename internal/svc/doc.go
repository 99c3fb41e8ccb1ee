// Package svc contains what all service binaries share: the entry point with
// its signals and exit codes, the common flags, logging, the memory limit,
// reading secret files, and telling the service manager.
//
// The first signal to stop only cancels the context; a second one ends the
// process at once (UntilSignal says which signals). A failure is one line on
// stderr. The package knows nothing about what the services do, and its only
// state is the process's: the default logger and the settings.
//
// # Settings
//
// [ReadSettings] reads the values of a program's flags from a file and from the environment too. The command line overrides the
// environment, which overrides the file, which overrides the defaults.
//
// A file has one setting per line, NAME = VALUE, with the names of the flags. There is no quoting: a value is the text up to the
// end of its line, without surrounding white space. A value is refused if it is in quotation marks or is followed by a comment,
// because other configuration formats would read it differently. We use no library, because the libraries for other formats bring
// types, sections and quoting, which flags do not have.
//
// In the environment, --data-dir of kvorum-node is KVORUM_NODE_DATA_DIR. A variable with that prefix that matches no flag is
// an error, unless it has the form of those that Kubernetes sets for a Service.
//
// Error messages never quote a line that is not a setting, because it may be part of a secret.
package svc
