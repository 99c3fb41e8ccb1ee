// Command dist makes what a release consists of, from the commit that is checked out:
//
//	kvorum-VERSION-OS-ARCH.tar.gz  the programs
//	kvorum_VERSION_ARCH.deb, .rpm  packages for machines with systemd (deploy/systemd)
//	kvorum-VERSION-*.whl           the Python package, if Python and pip are installed
//	kvorum-VERSION.tgz             the TypeScript package, if npm is installed
//	SHA256SUMS
//
// The same commit and Go give the same bytes, wherever the clone lies: paths are left out
// of the programs, and all times are the commit's. Go itself crosses from one system to
// another.
//
// The packages are made by nfpm, because the formats of two package managers are nothing to
// maintain here. It brings dozens of modules, so this is a module of its own: they would
// otherwise take part in choosing the versions that the product ships.
package main
