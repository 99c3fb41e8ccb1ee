package monitor

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
)

// Health answers /health as etcd does. It returns why the store cannot serve requests, or "" if it can. It ignores the alarms
// named in excluded. If serializable is set, it also ignores the lack of a leader.
type Health func(ctx context.Context, excluded []string, serializable bool) (reason string)

// ServeHTTP implements http.Handler.
func (h Health) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	reason := h(r.Context(), r.URL.Query()["exclude"], r.URL.Query().Get("serializable") == "true")
	answer, err := json.Marshal(struct {
		Health string `json:"health"`
		Reason string `json:"reason"`
	}{strconv.FormatBool(reason == ""), reason})
	switch {
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	case reason != "":
		http.Error(w, string(answer), http.StatusServiceUnavailable)
	default:
		_, _ = w.Write(answer) // an error only means that the client went away
	}
}
