package watch

import (
	"context"
	"log/slog"
	"os"
	"strings"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/svc/monitor"
)

// Config says how a replica runs.
type Config struct {
	Name          string        // unique among the processes on the client bus
	Routes        []string      // route addresses of the nodes' client bus, host:port
	RouteListen   string        // where other servers of the client bus connect
	ClusterName   string        // of the client bus, the same everywhere
	Secret        string        // of the routes, the same everywhere
	Certs         *certs.Source // a node's certificate and CA, where the nodes have some; else nil
	WindowBytes   int           // of recent events kept in memory
	MetricsListen string        // see monitor.Flag
	Logger        *slog.Logger
	// SecondarySecret is also accepted during a rotation: see svc.ReadSecrets.
	SecondarySecret string
}

// Main reads the command line and runs a replica until ctx ends.
func Main(ctx context.Context, args []string) error {
	fs := svc.Flags("kvorum-watch")
	var cfg Config
	if mutant.Enabled {
		mutant.Plant(mutant.Bug(os.Getenv("KVORUM_MUTANT")))
	}
	fs.StringVar(&cfg.Name, "name", "", "name of this replica, unique in the cluster")
	fs.StringSliceVar(&cfg.Routes, "routes", nil, "route addresses of the nodes, host:port,...")
	fs.StringVar(&cfg.RouteListen, "route-listen", "127.0.0.1:0", "host:port for incoming NATS routes")
	secretFile := fs.String("secret-file", "", "file with the cluster's secret")
	fs.StringVar(&cfg.ClusterName, "cluster-token", "kvorum", "the nodes' --cluster-token")
	fs.IntVar(&cfg.WindowBytes, "window-bytes", fanout.WindowBytes, "memory for the recent events from which watches catch up")
	var files certs.Files
	files.Flags(fs)
	files.ListenerFlags(fs)
	files.GatewaysCRLFlag(fs)
	monitor.Flag(fs, &cfg.MetricsListen)
	if err := svc.ParseAndValidate(fs, args, func() error { return cfg.load(*secretFile, files) }); err != nil {
		return err
	}
	switch {
	case cfg.Name == "":
		return svc.Usagef("--name is missing")
	case len(cfg.Routes) == 0:
		return svc.Usagef("--routes is missing: specify the route address (--route-listen) of at least one node")
	case *secretFile == "":
		return svc.Usagef("--secret-file is missing")
	}
	return Run(ctx, cfg)
}

// load validates the given settings and reads the files that they name.
func (c *Config) load(secretFile string, files certs.Files) (err error) {
	c.Routes, c.Logger = svc.List(c.Routes...), slog.Default()
	switch {
	case c.WindowBytes < 1<<20:
		return svc.Usagef("--window-bytes %d: want at least 1048576", c.WindowBytes)
	case c.RouteListen == "":
		return svc.Usagef("--route-listen is empty: want HOST:PORT")
	case strings.Contains(c.Name, " "), strings.Contains(c.ClusterName, " "):
		return svc.Usagef("--name and --cluster-token cannot contain spaces")
	}
	if secretFile != "" {
		if c.Secret, c.SecondarySecret, err = svc.ReadSecrets(secretFile); err != nil {
			return err
		}
	}
	if !files.Given() {
		return nil
	}
	if c.Certs, err = files.Load(c.Logger); err == nil {
		_, err = c.Certs.NodeConfig()
	}
	return err
}
