// Package containers tests the compose stack as users start it: the real
// compose files and Dockerfile, real containers and a real network. It
// kills the leader's container, disconnects a node from its network, and checks
// that no acknowledged write is lost. It also starts the stack with TLS and users.
//
// TestProcesses runs the same files as plain processes, with every check that needs no container.
// TestStack needs a Docker engine with compose, and runs only if the environment sets
// KVORUM_TEST_CONTAINERS=1, which "make test-system" does if an engine answers. It
// needs no image registry: README.md explains how.
package containers
