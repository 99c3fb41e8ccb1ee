package node

import "crypto/tls"

// clientTLS is for the port of clients; nil without certificates.
func (c *Config) clientTLS() (*tls.Config, error) {
	if c.Certs == nil {
		return nil, nil
	}
	if c.ClientCertAuth {
		return c.Certs.MutualConfig()
	}
	return c.Certs.ServerConfig()
}

// routeTLS is for both buses among nodes.
func (c *Config) routeTLS() (*tls.Config, error) {
	if c.Certs == nil {
		return nil, nil
	}
	return c.Certs.NodeConfig()
}
