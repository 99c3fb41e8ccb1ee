package authn

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/kvorum/kvorum/internal/input"
)

const (
	// fetchTimeout bounds discovery and the request for the keys together.
	fetchTimeout     = 30 * time.Second
	responseBytesMax = 1 << 20
)

// checkFiles refuses a keys-file or ca-file that cannot be used.
func (s *issuerSettings) checkFiles() (err error) {
	if s.KeysFile != "" {
		if _, err = s.readKeys(); errors.Is(err, errNoKeys) {
			return nil // reported in the status instead, so that the other issuers keep working
		}
	} else {
		_, err = s.roots()
	}
	return err
}

func (s *issuerSettings) readKeys() ([]jose.JSONWebKey, error) {
	text, err := input.ReadTextFile(s.KeysFile)
	if err != nil {
		return nil, fmt.Errorf("keys-file: %w", err)
	}
	keys, err := parseKeySet(text)
	if err != nil {
		return nil, fmt.Errorf("keys-file %s: %w", s.KeysFile, err)
	}
	return keys, nil
}

// roots returns the TLS settings that trust ca-file or, without one, the system's CAs.
func (s *issuerSettings) roots() (*tls.Config, error) {
	if s.CAFile == "" {
		return &tls.Config{}, nil
	}
	text, err := input.ReadTextFile(s.CAFile)
	if err != nil {
		return nil, fmt.Errorf("ca-file: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("ca-file %s has no certificate in PEM format", s.CAFile)
	}
	return &tls.Config{RootCAs: pool}, nil
}

// fetch returns the issuer's current keys. It reads keys-file, ca-file and bearer-file again at each call, because their contents
// are rotated.
func (s *issuerSettings) fetch(ctx context.Context) ([]jose.JSONWebKey, error) {
	if s.KeysFile != "" {
		return s.readKeys()
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	t, err := s.transport()
	if err != nil {
		return nil, err
	}
	defer t.next.CloseIdleConnections()
	address := s.KeysURL
	if address == "" {
		if address, err = s.discover(ctx, t); err != nil {
			return nil, err
		}
	}
	text, err := t.get(ctx, address)
	if err != nil {
		return nil, err
	}
	keys, err := parseKeySet(text)
	if err != nil {
		return nil, fmt.Errorf("%.200q: %w", address, err)
	}
	return keys, nil
}

// discover returns the address of the keys, by OpenID Connect Discovery.
func (s *issuerSettings) discover(ctx context.Context, t *fetchTransport) (string, error) {
	address := strings.TrimSuffix(s.Issuer, "/") + "/.well-known/openid-configuration"
	text, err := t.get(ctx, address)
	if err != nil {
		return "", err
	}
	var document struct {
		Issuer string `json:"issuer"`
		Keys   string `json:"jwks_uri"`
	}
	switch {
	case json.Unmarshal(text, &document) != nil || document.Keys == "":
		return "", fmt.Errorf("%q is not a discovery document with a jwks_uri", address)
	case document.Issuer != s.Issuer:
		return "", fmt.Errorf("%q is for the issuer %.200q, not %q", address, document.Issuer, s.Issuer)
	}
	return document.Keys, nil
}

// fetchTransport checks the address of every request, also after a redirect, and sends the bearer token
// only to the configured host and port.
type fetchTransport struct {
	next       *http.Transport
	configured *url.URL
	bearer     string
}

func (s *issuerSettings) transport() (*fetchTransport, error) {
	roots, err := s.roots()
	if err != nil {
		return nil, err
	}
	t := &fetchTransport{next: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: roots, MaxResponseHeaderBytes: responseBytesMax}}
	if s.BearerFile != "" {
		text, err := input.ReadTextFile(s.BearerFile)
		if err != nil {
			return nil, fmt.Errorf("bearer-file: %w", err)
		}
		t.bearer = strings.TrimSpace(string(text))
	}
	t.configured, err = url.Parse(s.address())
	return t, err
}

// RoundTrip implements http.RoundTripper.
func (t *fetchTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := checkIssuerAddress(r.URL); err != nil {
		return nil, err
	}
	if t.configured.Scheme == "https" && r.URL.Scheme != "https" {
		return nil, fmt.Errorf("%s refers to an address without TLS", t.configured.Host)
	}
	if t.bearer != "" && origin(r.URL) == origin(t.configured) {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+t.bearer)
	}
	return t.next.RoundTrip(r)
}

// origin returns the scheme, host and port of a URL, without the default port of https.
func origin(u *url.URL) string {
	host := strings.ToLower(u.Host)
	if u.Scheme == "https" {
		host = strings.TrimSuffix(host, ":443")
	}
	return u.Scheme + "://" + host
}

func (t *fetchTransport) get(ctx context.Context, address string) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	resp, err := (&http.Client{Transport: t}).Do(r)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%.200q answered with status %d%s", address, resp.StatusCode, t.advice(resp))
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, responseBytesMax+1))
	if err == nil && len(text) > responseBytesMax {
		err = fmt.Errorf("%.200q answered with more than %d bytes", address, responseBytesMax)
	}
	return text, err
}

// advice returns a hint on which setting to change if the issuer has answered with status 401 or 403, and otherwise "".
func (t *fetchTransport) advice(resp *http.Response) string {
	switch {
	case resp.StatusCode != http.StatusUnauthorized && resp.StatusCode != http.StatusForbidden:
		return ""
	case t.bearer == "":
		return ": set bearer-file if the issuer requires a login for its keys"
	case origin(resp.Request.URL) != origin(t.configured):
		return ": bearer-file is sent only to " + t.configured.Host + ", so set keys-url"
	}
	return ": check the token in bearer-file"
}
