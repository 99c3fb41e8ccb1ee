package page

import (
	"context"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/services/console/internal/health"
	"github.com/kvorum/kvorum/services/console/internal/session"
)

// Visit is one request of a visitor.
type Visit struct {
	*session.Visitor
	Site *Site
	W    http.ResponseWriter
	R    *http.Request
	Ctx  context.Context // ends with Timeout
	// Members are those that the page's header shows. If it is nil, the header has those of the newest sample.
	Members []health.Member

	keep  func(*Visit, *Error) bool
	form  *FormView // once a form has read the request
	live  bool
	acted bool
}

// Acting must be called before a request that changes something. A repeat of the submitted form then gets this visit's answer.
func (v *Visit) Acting() { v.acted = true }

// NotLive keeps the browser from refreshing a page that is usually Live.
func (v *Visit) NotLive() { v.live = false }

// Query returns a parameter of the URL's query. Unlike a form field, it can hold any bytes.
func (v *Visit) Query(name string) string { return v.R.URL.Query().Get(name) }

// Prolonged returns a copy of the visit's context that lasts for actionTimeout instead of Timeout. Each single request to the
// cluster is still bounded by Timeout. For a preview, the context still ends when the browser disconnects.
func (v *Visit) Prolonged() (context.Context, context.CancelFunc) {
	prolong(v.W)
	ctx, cancel := context.WithCancel(context.WithoutCancel(v.Ctx))
	timer := time.AfterFunc(actionTimeout, cancel) // a timer, because a deadline would replace the timeout of each request
	unlink := context.AfterFunc(v.R.Context(), cancel)
	return ctx, func() {
		timer.Stop()
		unlink()
		cancel()
	}
}

// prolong allows an answer to take as long as the longest action.
func prolong(w http.ResponseWriter) {
	// This fails only for a writer without deadlines.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(actionTimeout + Timeout))
}
