package api

const (
	// OpenGatewayPrefix, followed by IP:PORT, begins the connection name of an etcd gateway that
	// listens there beyond loopback and requires no client certificate. The node that it is connected to
	// lists it in the open_listeners of its status. With authentication, the node lists it in
	// gateways_with_login instead, unless the gateway has the gateway key.
	OpenGatewayPrefix = "kvorum-etcd open at "
	// OpenListenerAdvice ends the warnings about open listeners while authentication is disabled.
	OpenListenerAdvice = "require client certificates (--client-cert-auth) or enable authentication (kvorum auth enable)"
)
