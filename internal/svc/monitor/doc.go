// Package monitor serves the metrics of a service in Prometheus' format, and liveness and readiness probes for Kubernetes.
//
// A service creates a Monitor, adds its metrics, and calls Serve with the address of --metrics-listen. Values that the service
// has anyway are read at each scrape (Collect), so they cost nothing in between. Requests are counted as they are answered
// (Requests).
//
// Labels have few values, which do not grow with keys, users or clients.
//
// The format is written by github.com/prometheus/client_golang, which the Prometheus project itself maintains. It supports all
// versions of the format, including the binary one that native histograms need, and collects the process metrics of each
// operating system.
package monitor
