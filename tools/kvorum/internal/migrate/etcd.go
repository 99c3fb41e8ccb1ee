package migrate

import (
	"cmp"
	"fmt"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// ToEtcd counts the data in a backup page that an etcd snapshot cannot represent.
func (t *Losses) ToEtcd(p *kvpb.BackupPage) {
	for _, kv := range p.Kvs {
		t.keyToEtcd(kv)
	}
	for _, e := range p.Events {
		if e.Type == kvpb.Event_PUT {
			t.keyToEtcd(e.Kv)
		}
	}
	for _, l := range p.Leases {
		t.If(l.TtlMillis%1000 != 0, "leases whose TTL was rounded up to seconds", fmt.Appendf(nil, "%016x", uint64(l.Id)))
	}
	for _, r := range p.Rules {
		t.If(r.Bucket, "buckets that became plain keys", r.Prefix)
		t.If(!r.Bucket && r.Versions > 0, "retention rules that were omitted", r.Prefix)
	}
	for _, v := range p.Versions {
		t.Add("retained versions and markers that were omitted", 1, v.Key)
	}
	for _, q := range p.Quotas {
		t.Add("quotas that were omitted", 1, q.Prefix)
	}
	if len(p.Entry.GetCommand()) > 0 {
		t.Add("later changes of buckets, retention rules or quotas that were omitted", 1, fmt.Append(nil, "revision ", p.Entry.Revision))
	}
	for _, c := range p.Auth.GetChanges() {
		login := cmp.Or(c.GetAddUser(), c.GetSetLogin())
		t.If(len(login.GetNkeys()) > 0, "users whose nkeys were omitted", []byte(login.GetName()))
		t.If(c.GetSetLimits().GetLimits() != nil, "users whose limits were omitted", []byte(c.GetSetLimits().GetUser()))
	}
}

func (t *Losses) keyToEtcd(kv *kvpb.KeyValue) {
	t.If(kv.GetTtlMillis() != 0, "keys whose TTL became a lease of whole seconds", kv.GetKey())
	t.If(kv.GetTimeNanos() != 0, "keys whose time, author and note were omitted", kv.GetKey())
}
