// Command kvorum-etcd runs a gateway that speaks etcd's v3 API.
package main

import (
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/services/etcd"
)

func main() { svc.Main("kvorum-etcd", etcd.Main) }
