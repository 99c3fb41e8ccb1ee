package audit

import "github.com/kvorum/kvorum/libs/api"

// logRecord is one line of the log.
type logRecord struct {
	Time      string `json:"time"`
	User      string `json:"user,omitempty"`
	Secret    bool   `json:"secret,omitempty"`  // authenticated with the cluster secret
	Gateway   bool   `json:"gateway,omitempty"` // sent by an etcd gateway
	Operation string `json:"operation"`
	Address   string `json:"address,omitempty"`

	Reads      []string         `json:"reads,omitempty"`
	Writes     []string         `json:"writes,omitempty"`
	Lease      string           `json:"lease,omitempty"`
	Changes    []string         `json:"changes,omitempty"` // the changes of users and roles
	TargetUser string           `json:"target_user,omitempty"`
	TargetRole string           `json:"target_role,omitempty"`
	Member     *memberRecord    `json:"member,omitempty"`
	Retention  *retentionRecord `json:"retention,omitempty"`
	Quota      *quotaRecord     `json:"quota,omitempty"`
	Subject    string           `json:"subject,omitempty"`
	Connection string           `json:"connection,omitempty"` // the connection that the request closes
	AtRevision int64            `json:"at_revision,omitempty"`

	Error        api.Kind `json:"error,omitempty"`
	Outcome      outcome  `json:"outcome,omitempty"`
	Revision     int64    `json:"revision,omitempty"`
	AuthRevision uint64   `json:"auth_revision,omitempty"`
	Deleted      *int64   `json:"deleted,omitempty"`
	Duplicate    bool     `json:"duplicate,omitempty"`

	Lost int64 `json:"lost,omitempty"`
}

// memberRecord is the cluster member that a request concerns.
type memberRecord struct {
	Name          string `json:"name,omitempty"`
	ID            string `json:"id,omitempty"`
	PeerAddress   string `json:"peer_address,omitempty"`
	RouteAddress  string `json:"route_address,omitempty"`
	ClientAddress string `json:"client_address,omitempty"`
	RaiseAlarm    bool   `json:"raise_alarm,omitempty"`
	ClearAlarm    bool   `json:"clear_alarm,omitempty"`
}

// retentionRecord is the retention rule that a request sets. A rule with 0 versions is removed.
type retentionRecord struct {
	Prefix   string `json:"prefix"`
	Versions int64  `json:"versions"`
	For      string `json:"for,omitempty"`
}

// quotaRecord is the quota that a request sets. A quota without limits is removed.
type quotaRecord struct {
	Prefix          string `json:"prefix"`
	MaxBytes        int64  `json:"max_bytes,omitempty"`
	MaxKeys         int64  `json:"max_keys,omitempty"`
	MaxHistoryBytes int64  `json:"max_history_bytes,omitempty"`
}

// outcome says whether a request took effect.
type outcome string

// All outcomes.
const (
	outcomeOK            outcome = "ok"
	outcomeCompareFailed outcome = "compare_failed"
	outcomeNotAcquired   outcome = "not_acquired"
	outcomeDenied        outcome = "denied"
	outcomeFailed        outcome = "failed"
	outcomeUnknown       outcome = "unknown"
)

// outcomeOf classifies the error of a request, which may be nil.
func outcomeOf(err error) outcome {
	if err == nil {
		return outcomeOK
	}
	switch api.KindOf(err) {
	case api.KindCompareFailed:
		return outcomeCompareFailed
	case api.KindLoginFailed, api.KindUnauthenticated, api.KindPermissionDenied:
		return outcomeDenied
	case api.KindTimeout, api.KindInternal, api.KindCorrupt, "":
		return outcomeUnknown
	default:
		return outcomeFailed
	}
}

// size returns the total length of the fields whose length a client controls.
func (r *logRecord) size() int {
	n := len(r.User) + len(r.TargetUser) + len(r.TargetRole) + len(r.Subject) + len(r.Connection)
	if m := r.Member; m != nil {
		n += len(m.Name) + len(m.PeerAddress) + len(m.RouteAddress) + len(m.ClientAddress)
	}
	if r.Quota != nil {
		n += len(r.Quota.Prefix)
	}
	if r.Retention != nil {
		n += len(r.Retention.Prefix)
	}
	for _, list := range [...][]string{r.Reads, r.Writes, r.Changes} {
		for _, s := range list {
			n += len(s)
		}
	}
	return n
}
