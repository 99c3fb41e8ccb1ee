// Command kvorum-console serves the web page of a cluster.
package main

import (
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/services/console"
)

func main() { svc.Main("kvorum-console", console.Main) }
