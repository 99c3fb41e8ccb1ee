package api

const (
	// OpenGatewayPrefix, followed by IP:PORT, begins the connection name of an etcd gateway that
	// listens there beyond loopback and requires no client certificate. While users are disabled,
	// the node that it is connected to lists it in the open_listeners of its status.
	OpenGatewayPrefix = "kvorum-etcd open at "
	// OpenListenerAdvice ends every warning about open listeners.
	OpenListenerAdvice = "require client certificates (--client-cert-auth) or enable authentication (kvorum auth enable)"
)
