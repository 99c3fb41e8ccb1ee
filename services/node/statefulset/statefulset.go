// Package statefulset asks Kubernetes for the replica count of a StatefulSet. With it, a pod can tell whether it is being removed
// or only restarted, and whether it is the first pod of a new cluster. The package also fills the Secret of the same name.
//
// A node needs only the permission to get the StatefulSet, its "scale" subresource, and the PersistentVolumeClaims of its other pods.
// It does not use Kubernetes' own client, which would add forty modules to every node for five kinds of request.
package statefulset

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/core/roster"
)

// account is the directory in which every pod finds its service account's token, namespace and CA certificate.
const account = "/var/run/secrets/kubernetes.io/serviceaccount"

// The limits on the duration and the size of a response.
const (
	answerWithin   = 5 * time.Second
	answerBytesMax = 2 << 20
)

// Set is a StatefulSet in the namespace of this pod.
type Set struct {
	name, host, account string
}

// claims is the name that the StatefulSet's volume claim template must have.
const claims = "data"

// ErrNone means that the requested object does not exist.
var ErrNone = errors.New("not found")

// errDenied marks a request that RBAC or authentication has rejected.
var errDenied = errors.New("the pod's service account needs the permission for it")

// Scale has the desired and the current number of a StatefulSet's pods. Running includes pods that are terminating.
type Scale struct{ Wanted, Running int }

// Open returns the StatefulSet with the given name, without sending a request. It fails outside of Kubernetes.
func Open(name string) (*Set, error) { return open(name, account) }

func open(name, account string) (*Set, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, errors.New("KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set: this works only in a Kubernetes pod")
	}
	return &Set{name, net.JoinHostPort(host, port), account}, nil
}

// Without reports whether a scale-down removes a node's pod. A scale of 0 removes none: it only suspends the cluster, and all
// pods are expected to return.
func (s *Set) Without(scale Scale, node string) bool {
	text, ok := strings.CutPrefix(node, s.name+"-")
	ordinal, err := strconv.Atoi(text)
	return ok && err == nil && scale.Wanted > 0 && ordinal >= scale.Wanted
}

// Absent returns a function that reports whether a node has no pod and gets none. While surplus pods are terminating, it reports
// no node, because those may still serve.
func (s *Set) Absent(ctx context.Context) (func(node string) bool, error) {
	scale, err := s.Scale(ctx)
	if err != nil {
		return nil, err
	}
	return func(node string) bool { return scale.Running <= scale.Wanted && s.Without(scale, node) }, nil
}

// First reports whether a node is the StatefulSet's first and only pod. It returns an error if another pod has left a volume
// behind, because that volume may hold the data of an existing cluster.
func (s *Set) First(ctx context.Context, node string) (bool, error) {
	if node != s.name+"-0" {
		return false, nil
	}
	scale, err := s.Scale(ctx)
	if err != nil || scale.Wanted != 1 || scale.Running > 1 {
		return false, err
	}
	for ordinal := 1; ordinal < roster.VotersMax; ordinal++ {
		pod := fmt.Sprintf("%s-%d", s.name, ordinal)
		claim := claims + "-" + pod
		switch err := s.get(ctx, "api/v1", "persistentvolumeclaims/"+claim, "PersistentVolumeClaim", &struct{}{}); {
		case err == nil:
			return false, fmt.Errorf("%s has left a volume, which may hold the cluster's data: scale back to the previous replica count to use it, or delete the claim %s to start with an empty cluster", pod, claim)
		case errors.Is(err, ErrNone):
		default:
			return false, err
		}
	}
	return true, nil
}

// Scale fetches the StatefulSet's current scale.
func (s *Set) Scale(ctx context.Context) (Scale, error) {
	var answer struct{ Spec, Status struct{ Replicas int } }
	err := s.get(ctx, "apis/apps/v1", "statefulsets/"+s.name+"/scale", "Scale", &answer)
	return Scale{answer.Spec.Replicas, answer.Status.Replicas}, err
}

// Replicas is the number of pods that Kubernetes will keep running. Unlike Scale, it is 0 if the
// StatefulSet is deleted or being deleted. It is also 0 if access is denied, because uninstalling
// a release may remove the service account first.
func (s *Set) Replicas(ctx context.Context) (int, error) {
	var answer struct {
		Metadata struct{ DeletionTimestamp string }
		Spec     struct{ Replicas int }
	}
	err := s.get(ctx, "apis/apps/v1", "statefulsets/"+s.name, "StatefulSet", &answer)
	if errors.Is(err, ErrNone) || errors.Is(err, errDenied) || answer.Metadata.DeletionTimestamp != "" {
		return 0, nil
	}
	return answer.Spec.Replicas, err
}

// get asks for an object of this pod's namespace.
func (s *Set) get(ctx context.Context, group, object, kind string, answer any) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("getting %s from Kubernetes: %w", object, err)
		}
	}()
	req, err := s.request(ctx, http.MethodGet, group, object, nil)
	if err != nil {
		return err
	}
	return s.send(req, kind, answer)
}

// send sends a request, and decodes its response, which must be an object of the given kind.
func (s *Set) send(req *http.Request, kind string, answer any) error {
	client, err := s.client()
	if err != nil {
		return err
	}
	defer client.CloseIdleConnections()
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK, http.StatusCreated:
	case http.StatusNotFound:
		return ErrNone
	case http.StatusUnauthorized, http.StatusForbidden:
		return fmt.Errorf("%s: %w", resp.Status, errDenied)
	default:
		return errors.New(resp.Status)
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, answerBytesMax))
	if err != nil {
		return err
	}
	var is struct{ Kind string }
	if err := json.Unmarshal(text, &is); err != nil {
		return err
	}
	if is.Kind != kind {
		return fmt.Errorf("the response has the unexpected kind %q", is.Kind)
	}
	return json.Unmarshal(text, answer)
}

// request builds the HTTP request for a Kubernetes object. It rereads the service account's token each time, because Kubernetes
// rotates the token hourly.
func (s *Set) request(ctx context.Context, method, group, object string, body []byte) (*http.Request, error) {
	token, err := os.ReadFile(filepath.Join(s.account, "token"))
	if err != nil {
		return nil, err
	}
	namespace, err := os.ReadFile(filepath.Join(s.account, "namespace"))
	if err != nil {
		return nil, err
	}
	at := url.URL{Scheme: "https", Host: s.host, Path: fmt.Sprintf("/%s/namespaces/%s/%s", group, strings.TrimSpace(string(namespace)), object)}
	req, err := http.NewRequestWithContext(ctx, method, at.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	return req, nil
}

func (s *Set) client() (*http.Client, error) {
	ca, err := os.ReadFile(filepath.Join(s.account, "ca.crt"))
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("%s has no certificate", filepath.Join(s.account, "ca.crt"))
	}
	return &http.Client{
		Timeout:   answerWithin,
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}}, // no proxy
		// Do not follow redirects, so that the token goes to no other server.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}, nil
}
