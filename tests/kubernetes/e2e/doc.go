// Package e2e tests the chart with the real kube-apiserver, kube-controller-manager, kube-scheduler,
// kubectl and Helm from the PATH. The API server stores its objects in Kvorum. Run it with
// "make test-kubernetes", as root on Linux; it is a release check, and not part of CI.
//
// There is no real kubelet, kube-proxy, DNS or CSI driver. A substitute for them runs each pod as a
// process with its own network, mounts, root directory and host name. It enforces no resource limits,
// and does not update the Secrets and ConfigMaps of a running pod.
package e2e
