package etcd

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"

	"github.com/kvorum/kvorum/internal/certs"
)

// probeTLS returns the TLS configuration for --check, or nil for a gateway without TLS. The probe sends no secret, so it does not
// verify the gateway's certificate. With --client-cert-auth, it presents the certificate in files as its client certificate.
func probeTLS(files certs.Files, clientCertAuth bool) (*tls.Config, error) {
	if files.Cert == "" {
		return nil, nil
	}
	c := &tls.Config{InsecureSkipVerify: true}
	if clientCertAuth {
		source, err := files.Load(slog.Default())
		if err != nil {
			return nil, err
		}
		c.GetClientCertificate = source.ClientConfig().GetClientCertificate
	}
	return c, nil
}

// checkReady fails unless the gateway at an address can serve linearizable requests.
func checkReady(ctx context.Context, address string, secure *tls.Config) error {
	// Unlike the default transport, this one ignores HTTP_PROXY.
	scheme, c := "http", &http.Client{Transport: &http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}}
	if secure != nil {
		scheme = "https"
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://"+address+"/readyz", nil)
	if err != nil {
		return err
	}
	resp, err := c.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("the gateway at %s returned %s: see its log and /readyz?verbose", address, resp.Status)
	}
	return nil
}
