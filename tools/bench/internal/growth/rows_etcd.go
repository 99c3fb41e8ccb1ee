package growth

var (
	etcdCampaign = steps{grantLease[0], `etcd Election.Campaign name:"/{i}" lease:{i} value:"a"`}
	enableAuth   = steps{"etcd Auth.AuthEnable", `etcd Auth.Authenticate name:"root" password:"root"`}
	disableAuth  = steps{"etcd Auth.AuthDisable"}
	getOne       = steps{`etcd KV.Range key:"/one"`}
)

const leaderKey = `leader:{name:"/{i}" key:"/{i}/{i:x}" rev:{rev} lease:{i}}`

var etcdRequests = []row{
	{job: `etcd KV.Range key:"/keys/{last}"`, want: value},
	{job: "etcd KV.Range " + allKeys, want: "{last}", linear: true},
	{job: "etcd KV.Range " + allKeys + " keys_only:true", want: "{last}", linear: true},
	{job: "etcd KV.Range " + allKeys + " limit:10", want: "count:{n}"},
	{job: "etcd KV.Range " + allKeys + " count_only:true", want: "count:{n}"},
	{job: "etcd KV.Range " + allKeys + " limit:1 sort_target:CREATE sort_order:DESCEND", want: "/keys/", linear: true},
	{job: "etcd KV.RangeStream " + allKeys, want: "count:{n}", linear: true},
	{job: `etcd KV.Put key:"/one" value:"{i}"`, after: getOne, want: "{i}"},
	{job: `etcd KV.DeleteRange key:"/{i}/a"`, before: putNew, want: "deleted:1"},
	{job: `etcd KV.DeleteRange key:"/{i}/" range_end:"/{i}0"`, before: fillNew, want: "deleted:{n}", linear: true, stage: bulk},
	{job: `etcd KV.Txn compare:{key:"/{i}"} success:{request_put:{key:"/one" value:"{i}"}}`, after: getOne, want: "{i}"},
	{job: "etcd KV.Compact revision:{rev} physical:true", about: "one change", before: putNew, stage: compacted},
	{job: "etcd KV.Compact revision:{rev} physical:true", about: "n changes", linear: true, stage: bulk,
		before: steps{"fill /keys/ {n}"}},
	{job: "etcd Watch.Watch create_request:{" + allKeys + " start_revision:1}", want: "{last}", linear: true},
	{job: "etcd Watch.Watch create_request:{" + allKeys + " start_revision:{rev}}", before: steps{`etcd KV.Put key:"/keys/{last}" value:"` + value + `"`}, want: "{last}"},

	{job: "etcd Lease.LeaseGrant ID:{i} TTL:60", after: revokeLease, want: "ID:{i}"},
	{job: "etcd Lease.LeaseRevoke ID:{i}", before: grantLease},
	{job: "etcd Lease.LeaseRevoke ID:{i}", about: "n/10 keys", before: steps{grantLease[0], `times {n/10} etcd KV.Put key:"/{i}/{j}" lease:{i}`}, linear: true, stage: bulk},
	{job: "etcd Lease.LeaseKeepAlive ID:1", want: "TTL:3600"},
	{job: "etcd Lease.LeaseTimeToLive ID:1", want: "grantedTTL:3600"},
	{job: "etcd Lease.LeaseTimeToLive ID:1 keys:true", want: "/locks/{n/10}/1", linear: true},
	{job: "etcd Lease.LeaseLeases", want: "ID:{n/10}", linear: true},
	{job: `etcd Lock.Lock name:"/{i}" lease:{i}`, before: grantLease, after: revokeLease, want: "/{i}/{i:x}"},
	{job: `etcd Lock.Unlock key:"/{i}/{i:x}"`, before: etcdCampaign, after: revokeLease},
	{job: `etcd Election.Campaign name:"/{i}" lease:{i} value:"a"`, before: grantLease, after: revokeLease, want: "/{i}/{i:x}"},
	{job: "etcd Election.Proclaim " + leaderKey + ` value:"b"`, before: etcdCampaign, after: revokeLease},
	{job: "etcd Election.Resign " + leaderKey, before: etcdCampaign, after: revokeLease},
	{job: `etcd Election.Leader name:"/locks/queue"`, about: "sorts the waiters, as in etcd", want: "waiter", linear: true},
	{job: `etcd Election.Observe name:"/locks/queue"`, about: "sorts the waiters, as in etcd", want: "waiter", linear: true},

	{job: "etcd Cluster.MemberList", want: "members"},
	{job: "etcd Maintenance.Status", want: "leader"},
	{job: "etcd Maintenance.Alarm"},
	{job: "etcd Maintenance.Hash", want: "hash", linear: true},
	{job: "etcd Maintenance.HashKV", want: "hash", linear: true},
	{job: "etcd Maintenance.Snapshot", want: "blob", linear: true},
	{job: "etcd Maintenance.Defragment", before: leaveGarbage, linear: true, stage: bulk},
	{job: "etcdctl snapshot save {i}.db", after: steps{"etcdutl snapshot status {i}.db"}, want: "saved", linear: true},

	{job: "etcd Auth.AuthStatus", want: "authRevision"},
	{job: "etcd Auth.AuthEnable", after: steps{enableAuth[1], disableAuth[0]}, stage: secured},
	{job: "etcd Auth.AuthDisable", before: enableAuth, stage: secured},
	{job: enableAuth[1], before: enableAuth[:1], after: disableAuth, want: "token", stage: secured},
	{job: addUser[0], after: deleteUser},
	{job: `etcd Auth.UserGet name:"u1"`, want: "r1"},
	{job: "etcd Auth.UserList", want: "u{n/100}", linear: true},
	{job: deleteUser[1], before: addUser},
	{job: `etcd Auth.UserChangePassword name:"u{i}" password:"b"`, before: steps{`etcd Auth.UserAdd name:"u{i}" password:"a"`}, after: deleteUser},
	{job: addUserInR1[1], before: addUser, after: deleteUser, want: "r1"},
	{job: `etcd Auth.UserRevokeRole name:"u{i}" role:"r1"`, before: addUserInR1, after: deleteUser},
	{job: addRole[0], after: deleteRole},
	{job: `etcd Auth.RoleGet role:"r1"`, want: "/r1/"},
	{job: "etcd Auth.RoleList", want: "r{n/100}", linear: true},
	{job: deleteRole[1], before: addRole},
	{job: addRoleWithA[1], before: addRole, after: deleteRole, want: `key:"/a"`},
	{job: `etcd Auth.RoleRevokePermission role:"r{i}" key:"/a"`, before: addRoleWithA, after: deleteRole},
}
