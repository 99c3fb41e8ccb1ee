// Package storage runs Kubernetes' own storage tests, k8s.io/apiserver/pkg/storage/testing, against the etcd gateway. They go
// through the same storage layer as kube-apiserver. Each case gets a new node, because many expect an empty store at revision 1.
//
// The tests need the build tag apiserver, so that CI and its linter do not compile Kubernetes' server libraries. If a case
// fails, run it against etcd: a failure there too is the fault of this driver.
//
//	sh tests/run.sh kubernetes-storage
//	GOWORK=off go test -C tests/kubernetes -tags apiserver ./storage -run WatchResync -etcd "$(command -v etcd)"
package storage
