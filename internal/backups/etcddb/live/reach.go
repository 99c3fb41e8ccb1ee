package live

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
)

// reachable returns the first endpoint that accepts connections, or the reasons why none does. etcd's client would silently keep
// retrying.
func reachable(ctx context.Context, cfg Config) (endpoint string, why error) {
	for i, e := range cfg.Endpoints {
		u, err := url.Parse(e)
		if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
			return "", fmt.Errorf("address %d is not a valid endpoint: want one such as https://10.0.0.1:2379", i+1)
		}
		if err = dial(ctx, cfg, u); err == nil {
			return e, nil
		}
		why = errors.Join(why, fmt.Errorf("%s://%s: %w", u.Scheme, u.Host, err))
	}
	return "", why
}

func dial(ctx context.Context, cfg Config, u *url.URL) error {
	ctx, cancel := context.WithTimeout(ctx, cfg.Timeout)
	defer cancel()
	dial := (&net.Dialer{}).DialContext
	if u.Scheme == "https" {
		dial = (&tls.Dialer{Config: cfg.TLS}).DialContext
	}
	c, err := dial(ctx, "tcp", u.Host)
	if err != nil && u.Scheme == "https" {
		return fmt.Errorf("the TLS connection failed: %w", err)
	} else if err != nil {
		return err
	}
	return c.Close()
}
