// Package intercept lets a test observe and fail the system calls with which its own process changes
// files. Badger has no file system interface that a test could replace.
//
// It uses seccomp notifications, which need Linux 5.19 on amd64 or arm64, and no privileges. It does
// not see stores to mapped files, only the msync that follows them.
package intercept
