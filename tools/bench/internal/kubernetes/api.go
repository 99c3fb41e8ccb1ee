package kubernetes

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
)

var errNotFound = errors.New("not found")

// apiClient sends JSON to the API server, as the administrator.
type apiClient struct {
	url, token string
	http       *http.Client
}

// open returns the body of a successful response.
func (c *apiClient) open(ctx context.Context, method, path, body string) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, method, c.url+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+c.token)
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/strategic-merge-patch+json")
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode < http.StatusMultipleChoices {
		return resp.Body, nil
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusNotFound {
		return nil, fmt.Errorf("%s %s: %w", method, path, errNotFound)
	}
	text, _ := io.ReadAll(resp.Body) // the status is enough
	return nil, fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, text)
}

// call decodes the response into answer, unless that is nil.
func (c *apiClient) call(ctx context.Context, method, path, body string, answer any) error {
	r, err := c.open(ctx, method, path, body)
	if err != nil {
		return err
	}
	defer r.Close()
	if answer != nil {
		return json.NewDecoder(r).Decode(answer)
	}
	_, err = io.Copy(io.Discard, r)
	return err
}

// storeRequests returns the number and the total duration of the API server's requests to its store, from its metrics.
func (c *apiClient) storeRequests(ctx context.Context) (count, seconds float64, err error) {
	r, err := c.open(ctx, http.MethodGet, "/metrics", "")
	if err != nil {
		return 0, 0, err
	}
	defer r.Close()
	sums := map[string]*float64{"etcd_request_duration_seconds_count": &count, "etcd_request_duration_seconds_sum": &seconds}
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		name, rest, _ := strings.Cut(lines.Text(), "{")
		if sum := sums[name]; sum != nil {
			value, err := strconv.ParseFloat(rest[strings.LastIndex(rest, " ")+1:], 64)
			if err != nil {
				return 0, 0, fmt.Errorf("the metric %s: %w", name, err)
			}
			*sum += value
		}
	}
	return count, seconds, lines.Err()
}
