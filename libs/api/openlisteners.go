package api

const (
	// OpenGatewayPrefix, followed by IP:PORT, begins the NATS connection name of an etcd gateway that listens on that address,
	// beyond loopback, and requires no client certificate. The node to which the gateway is connected reports the gateway in the
	// status field open_listeners. With authentication, the node reports it in gateways_with_login instead, unless the gateway
	// has the gateway key.
	OpenGatewayPrefix = "kvorum-etcd open at "
	// OpenListenerAdvice is the last part of each warning about a listener that anybody can use while authentication is disabled.
	OpenListenerAdvice = "require client certificates (--client-cert-auth) or enable authentication (kvorum auth enable)"
)
