// Package kubernetes renders the chart in deploy/kubernetes, and decodes every object strictly into
// its Kubernetes type. It needs no cluster; the tests in e2e run the chart, and those in storage
// test the etcd gateway.
//
// It is a module of its own, so that the product does not require Helm and Kubernetes' types.
package kubernetes
