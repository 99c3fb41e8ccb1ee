package statefulset

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
)

// FillSecret gives the Secret with the set's name a random value for each of the keys that it lacks, and creates it if necessary.
// It returns those keys. It needs the permissions to get, create and patch that one Secret.
//
// It never replaces a value: it uses server-side apply as a new field manager, so Kubernetes refuses the request if somebody else
// has set one of the keys meanwhile.
func (s *Set) FillSecret(ctx context.Context, keys []string) (added []string, err error) {
	object := "secrets/" + s.name
	var found struct{ Data map[string][]byte }
	if err := s.get(ctx, "api/v1", object, "Secret", &found); err != nil && !errors.Is(err, ErrNone) {
		return nil, err
	}
	values := map[string][]byte{}
	for _, key := range keys {
		if _, exists := found.Data[key]; !exists {
			added, values[key] = append(added, key), []byte(rand.Text()+rand.Text())
		}
	}
	if added == nil {
		return nil, nil
	}
	body, err := json.Marshal(map[string]any{"apiVersion": "v1", "kind": "Secret", "metadata": map[string]string{"name": s.name}, "data": values})
	if err != nil {
		return nil, err
	}
	req, err := s.request(ctx, http.MethodPatch, "api/v1", object, body)
	if err != nil {
		return nil, err
	}
	req.URL.RawQuery = url.Values{"fieldManager": {"kvorum-" + rand.Text()}}.Encode()
	req.Header.Set("Content-Type", "application/apply-patch+yaml")
	return added, s.send(req, "Secret", &found)
}
