package membership

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// This file delays the shutdown of a node in a StatefulSet while the quorum depends on it.
//
// Kubernetes may terminate a pod while another pod is not ready. Before version 1.37, a rolling update with podManagementPolicy
// Parallel does so. In every version, it does so while a scale-down is in progress. A terminating pod keeps its address and its
// DNS name, so the node can continue to vote until its grace period ends.

const (
	shutdownCheckInterval = time.Second
	shutdownLogInterval   = 30 * time.Second
)

// shutdownPeer is another voter.
type shutdownPeer struct {
	Name  string
	Ready bool
	// Leaving is set if the StatefulSet was scaled down below the peer's ordinal.
	Leaving bool
}

// shutdownView is the cluster as a terminating node sees it.
type shutdownView struct {
	// Returns is set if the node is a voter and its pod will be recreated.
	Returns   bool
	HasLeader bool
	// Replicas is the StatefulSet's replica count, or 0 if it is unknown.
	Replicas int
	Peers    []shutdownPeer
}

// delayShutdown returns when the node may stop, or when ctx ends. It also returns after leaderlessMax without a leader: there is then no
// quorum to protect, and a restart may fix the problem.
func delayShutdown(ctx context.Context, log *slog.Logger, leaderlessMax time.Duration, observe func(context.Context) shutdownView) {
	lastLeader := time.Now()
	var logged time.Time
	for {
		view := observe(ctx)
		if view.HasLeader {
			lastLeader = time.Now()
		}
		reason := view.reasonToWait()
		if reason == "" || time.Since(lastLeader) >= leaderlessMax {
			return
		}
		if time.Since(logged) >= shutdownLogInterval {
			logged = time.Now()
			log.Warn("delaying shutdown to keep the quorum", "reason", reason)
		}
		if !wait.Sleep(ctx, shutdownCheckInterval) {
			return
		}
	}
}

// reasonToWait returns why the node should delay its shutdown. It returns "" if the quorum survives without this node, or if
// waiting cannot save the quorum.
func (v shutdownView) reasonToWait() string {
	if !v.Returns {
		return ""
	}
	ready, unready := 0, ""
	for _, p := range v.Peers {
		switch {
		case p.Leaving:
			return p.Name + " has not left the cluster yet"
		case p.Ready:
			ready++
		default:
			unready = p.Name
		}
	}
	switch voters := len(v.Peers) + 1; {
	case ready > voters/2:
		return ""
	case unready != "":
		return unready + " is not ready"
	case v.Replicas >= 3:
		return fmt.Sprintf("only %d of %d replicas are voters", voters, v.Replicas)
	}
	return "" // a cluster of one or two nodes is unavailable during every restart
}
