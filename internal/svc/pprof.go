package svc

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"time"
)

// checkPprof requires a loopback address: whoever can reach it can slow the process down and
// read its memory.
func checkPprof(address string) error {
	host, _, _ := net.SplitHostPort(address)
	if ip := net.ParseIP(host); address != "" && host != "localhost" && (ip == nil || !ip.IsLoopback()) {
		return Usagef("--pprof-listen %s: profiles expose memory contents: only a loopback address, such as 127.0.0.1:6060, is allowed", address)
	}
	return nil
}

// servePprof serves the Go runtime's profiles below /debug/pprof/ for as long as
// the process runs.
func servePprof(address string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("--pprof-listen: %w", err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	go func() { slog.Warn("the profiling listener stopped", "error", server.Serve(l)) }()
	return nil
}
