// Package sites tests a standby at a distant site, with real processes in network namespaces. It needs
// Linux, root, ip and /dev/net/tun. Its result depends on the machine keeping up, so it is a release check.
package sites
