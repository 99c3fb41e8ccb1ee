package etcd

import (
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
)

var leaseCases = []testCase{
	{name: "grant", script: `
		LeaseGrant TTL:600 ID:7
		LeaseGrant TTL:600 ID:7
		LeaseGrant TTL:600
		LeaseGrant TTL:1 ID:8
		LeaseGrant TTL:0 ID:9
		LeaseGrant TTL:-1 ID:10
		LeaseGrant TTL:2 ID:11
		LeaseGrant TTL:3 ID:12
		LeaseGrant TTL:9000000000 ID:13
		LeaseGrant TTL:9000000001 ID:14
		LeaseGrant TTL:9223372036854775807 ID:15
		LeaseTimeToLive ID:8
		LeaseTimeToLive ID:13
		LeaseTimeToLive ID:14`},
	{name: "negative id", script: `
		LeaseGrant TTL:600 ID:-7
		Put key:"a" lease:-7
		Range key:"a"
		LeaseTimeToLive ID:-7 keys:true
		LeaseRevoke ID:-7`},
	{name: "revoke", script: `
		LeaseGrant TTL:600 ID:7
		Put key:"b" value:"1" lease:7
		Put key:"a" value:"1" lease:7
		Put key:"c" value:"1"
		LeaseRevoke ID:7
		Range key:"a" range_end:"z"
		LeaseRevoke ID:7
		LeaseRevoke
		LeaseGrant TTL:600 ID:7
		LeaseRevoke ID:7
		Range key:"a"`},
	{name: "time to live", script: `
		LeaseGrant TTL:600 ID:7
		LeaseTimeToLive ID:7
		LeaseTimeToLive ID:7 keys:true
		Put key:"b" lease:7
		Put key:"a" lease:7
		Put key:"c" lease:7
		Put key:"c" lease:0
		LeaseTimeToLive ID:7
		LeaseTimeToLive ID:7 keys:true
		LeaseTimeToLive ID:8
		LeaseTimeToLive ID:8 keys:true
		LeaseTimeToLive`},
	{name: "keep alive", script: `
		LeaseGrant TTL:600 ID:7
		LeaseKeepAlive ID:7
		LeaseKeepAlive ID:8
		LeaseKeepAlive
		Put key:"a"
		LeaseKeepAlive ID:7
		LeaseRevoke ID:7
		LeaseKeepAlive ID:7`},
	{name: "list", script: `
		LeaseGrant TTL:600 ID:9
		LeaseGrant TTL:700 ID:7
		LeaseGrant TTL:800 ID:8
		LeaseLeases
		LeaseRevoke ID:7
		LeaseLeases
		LeaseGrant TTL:600 ID:5
		LeaseGrant TTL:600 ID:4
		LeaseLeases
		LeaseKeepAlive ID:9
		LeaseLeases`},
	{name: "a key moves to another lease", script: `
		LeaseGrant TTL:600 ID:7
		LeaseGrant TTL:600 ID:8
		Put key:"a" value:"1" lease:7
		Put key:"a" value:"2" lease:8
		LeaseTimeToLive ID:7 keys:true
		LeaseTimeToLive ID:8 keys:true
		LeaseRevoke ID:7
		Range key:"a"
		LeaseRevoke ID:8
		Range key:"a"`},
}

// expiryCases wait for time to pass, all at once: each has keys and leases of
// its own, and revisions are not compared. The leases last long enough for a busy
// machine to use them before.
var expiryCases = []testCase{
	{name: "deletes all keys in one revision", script: `
		watch key:"x1/" range_end:"x10" prev_kv:true
		LeaseGrant TTL:8 ID:101
		Put key:"x1/b" value:"1" lease:101
		Put key:"x1/a" value:"1" lease:101
		Put key:"x1/c" value:"1"
		events 5
		Range key:"x1/" range_end:"x10"
		LeaseTimeToLive ID:101
		LeaseKeepAlive ID:101
		LeaseRevoke ID:101
		Put key:"x1/a" value:"2" lease:101`},
	{name: "after a renewal", script: `
		watch key:"x2"
		LeaseGrant TTL:8 ID:102
		Put key:"x2" value:"1" lease:102
		LeaseKeepAlive ID:102
		LeaseTimeToLive ID:102 keys:true
		events 2
		LeaseGrant TTL:600 ID:102
		LeaseRevoke ID:102`},
	{name: "of a lease without keys", script: `
		watch key:"x3"
		LeaseGrant TTL:8 ID:103
		LeaseGrant TTL:12 ID:113
		Put key:"x3" lease:113
		events 2
		LeaseTimeToLive ID:103
		LeaseKeepAlive ID:103`},
	{name: "spares what was put again", script: `
		watch key:"x4/" range_end:"x40"
		LeaseGrant TTL:8 ID:104
		Put key:"x4/a" value:"1" lease:104
		Put key:"x4/b" value:"1" lease:104
		Put key:"x4/a" value:"2"
		events 4
		Range key:"x4/" range_end:"x40"`},
	{name: "frees a lock", do: func(r *run) {
		r.do(`
			LeaseGrant TTL:8 ID:105
			LeaseGrant TTL:600 ID:115
			Lock name:"x5" lease:105
			start Lock name:"x5" lease:115
			join
			LeaseRevoke ID:115`)
	}},
	{name: "follows the end of its keeper's connection", do: func(r *run) {
		r.do(`
			watch key:"x6"
			LeaseGrant TTL:8 ID:106
			Put key:"x6" value:"1" lease:106`)
		keeper, _ := r.keeper(106)
		keeper.Close()
		r.do(`
			events 2
			LeaseTimeToLive ID:106`)
	}},
	{name: "is told to its keeper", do: func(r *run) {
		r.do("LeaseGrant TTL:3 ID:107")
		keeper, renewals := r.keeper(107)
		defer keeper.Close()
		r.do("LeaseRevoke ID:107")
		for range renewals { // until the case ends
		}
		r.record("kept alive", fmt.Sprint(r.ctx.Err()))
	}},
}

// keeper has a client of its own renew a lease, and waits for the first renewal.
func (r *run) keeper(lease clientv3.LeaseID) (*clientv3.Client, <-chan *clientv3.LeaseKeepAliveResponse) {
	keeper, err := clientv3.New(clientv3.Config{Endpoints: []string{r.endpoint}})
	if err != nil {
		panic(flawf("a keeper: %w", err))
	}
	renewals, err := keeper.KeepAlive(r.ctx, lease)
	r.note("keep alive", nil, err)
	first := <-renewals
	r.record("renewed", fmt.Sprint(first.TTL))
	return keeper, renewals
}
