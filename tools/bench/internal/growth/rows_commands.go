package growth

// Steps that several rows share.
var (
	changeOne    = steps{"kvorum put /keys/{key} {i}"}
	restoredOne  = steps{"kvorum put /keys/{key} " + value}
	grantLease   = steps{"etcd Lease.LeaseGrant ID:{i} TTL:3600"}
	revokeLease  = steps{"etcd Lease.LeaseRevoke ID:{i}"}
	addUser      = steps{`etcd Auth.UserAdd name:"u{i}" options:{no_password:true}`}
	addUserInR1  = steps{addUser[0], `etcd Auth.UserGrantRole user:"u{i}" role:"r1"`}
	deleteUser   = steps{`etcd Auth.UserGet name:"u{i}"`, `etcd Auth.UserDelete name:"u{i}"`}
	addRole      = steps{`etcd Auth.RoleAdd name:"r{i}"`}
	addRoleWithA = steps{addRole[0], `etcd Auth.RoleGrantPermission name:"r{i}" perm:{key:"/a"}`}
	deleteRole   = steps{`etcd Auth.RoleGet role:"r{i}"`, `etcd Auth.RoleDelete role:"r{i}"`}
	setQuota     = steps{`native quota-set prefix:"/{i}/" max_keys:10`}
	removeQuota  = steps{"native quota-list", `native quota-set prefix:"/{i}/" remove:true`}
	setRule      = steps{`native retention-set prefix:"/{i}/" versions:3`}
	removeRule   = steps{"native retention-list", `native retention-set prefix:"/{i}/"`}
	putNew       = steps{`etcd KV.Put key:"/{i}/a" value:"1"`}
	fillNew      = steps{"fill /{i}/ {n}"}
	fillFewNew   = steps{"fill /{i}/ {n/10}"}
	countNew     = steps{"kvorum list --count /{i}/"}
	// countAndDeleteNew keeps the store from growing with each row.
	countAndDeleteNew = steps{countNew[0], "kvorum del --prefix /{i}/"}
	connect           = steps{"connect"}
	leaveGarbage      = steps{"fill /keys/ {n}", "etcd KV.Compact revision:{rev} physical:true"}
	dumpJSON          = steps{"kvorum dump /keys/ >keys.json"}
	saveBackup        = steps{"kvorum snapshot save {i}.backup"}
)

var keyCommands = []row{
	{job: "kvorum version", want: "kvorum", about: "a command's start"},
	{job: "kvorum put /one {i}", after: steps{"kvorum get /one"}, want: " {i} ", peer: "etcdctl put /one {i}"},
	{job: "kvorum get /keys/{key}", want: value, peer: "etcdctl get /keys/{key}"},
	{job: "kvorum get --at {rev} /keys/{key}", want: value},
	{job: "kvorum edit /one", before: steps{"kvorum put /one {i}"}, after: steps{"kvorum get /one"}, want: " 1{i} "},
	{job: "kvorum del /{i}/a", before: putNew, want: " 1 "},
	{job: "kvorum del --prefix /{i}/", before: fillNew, want: " {n} ", linear: true, stage: bulk},
	{job: "kvorum del --prefix --parts /{i}/", before: fillNew, want: " {n} ", linear: true, stage: bulk},
	{job: "kvorum mv /{i}/a /{i}/b", before: putNew, after: steps{"kvorum del /{i}/b"}, want: "/{i}/b"},
	{job: "kvorum mv --parts /from{i}/ /{i}/", before: steps{"fill /from{i}/ {n}"}, after: countAndDeleteNew, want: " {n} ", linear: true, stage: bulk},
	{job: "kvorum cp /one /{i}/a", after: countAndDeleteNew, want: "/{i}/a"},
	{job: "kvorum cp --parts /keys/ /{i}/", after: countAndDeleteNew, want: " {n} ", linear: true, stage: bulk},
	{job: "kvorum list /keys/", want: "{last}", linear: true, peer: "etcdctl get --prefix /keys/"},
	{job: "kvorum list --keys /keys/", want: "{last}", linear: true, peer: "etcdctl get --prefix --keys-only /keys/"},
	{job: "kvorum list -o json /keys/", want: "{last}", linear: true, peer: "etcdctl get --prefix -w json /keys/"},
	{job: "kvorum list --limit 10 /keys/", want: "k000009", peer: "etcdctl get --prefix --limit 10 /keys/"},
	{job: "kvorum list --count /keys/", want: " {n} ", peer: "etcdctl get --prefix --count-only -w fields /keys/"},
	{job: "kvorum list --folders /", want: "/keys/"},
	{job: "kvorum list --folders /keys/", want: "/keys/f0009/", linear: true},
	{job: "kvorum list --at {rev} /keys/", want: "{last}", linear: true},
	{job: "kvorum ttl /locks/1/1", want: "m"},
	{job: "kvorum incr /{i}/a 7", want: " 7 "},
	{job: `kvorum txn '{"if":[{"key":"/{i}/a","version":0}],"then":[{"put":{"key":"/{i}/a","value":"1"}}]}'`, after: countNew, want: " 1 "},

	{job: "kvorum watch --from {rev} --limit 1 /keys/", before: changeOne, after: restoredOne, want: "{i}"},
	{job: "kvorum watch --from 1 --limit {n} /keys/", want: "{last}", linear: true},
	{job: "kvorum watch --initial --limit {n} /keys/", want: "{last}", linear: true},
	{job: "kvorum wait /keys/{key}"},
	{job: "kvorum history /keys/", want: "{last}", linear: true},
	{job: "kvorum history /keys/{last}", want: "{last}"},
	{job: "kvorum log /keys/", want: "{last}", linear: true},
	{job: "kvorum log /keys/", want: "{last}", linear: true, stage: compacted},
	{job: "kvorum log --patch /keys/", want: "{last}", linear: true},
	{job: "kvorum log --author nobody /keys/", linear: true},
	{job: "kvorum log /versions", want: "{n/10}", linear: true},
	{job: "kvorum log /keys/{last}", want: value},
	{job: "kvorum log -n 10 /few/", want: "{last/10}"},
	{job: "kvorum log --since {rev} /keys/", before: changeOne, after: restoredOne, want: "{i}"},
	{job: "kvorum log --since {rev} /keys/", before: changeOne, after: restoredOne, want: "{i}", stage: compacted},
	{job: "kvorum diff {rev-1}", before: changeOne, after: restoredOne, want: "{i}"},
	{job: "kvorum diff --key /keys/ 1", want: "{last}", linear: true},
	{job: "kvorum undo {rev}", before: changeOne, after: steps{"kvorum get /keys/{key}"}, want: value},
	{job: "kvorum undo --parts {rev}", before: steps{fillFewNew[0], "kvorum del --prefix /{i}/"}, after: countAndDeleteNew, want: " {n/10} ", linear: true, stage: bulk},
	{job: "kvorum revert --to {rev-1} /keys/", before: changeOne, after: steps{"kvorum get /keys/{key}"}, want: value},
	{job: "kvorum revert --parts --to {rev-1} /{i}/", before: steps{fillNew[0], "kvorum del --prefix /{i}/"}, after: countAndDeleteNew, want: " {n} ", linear: true, stage: bulk},
	{job: "kvorum retain", want: "/rule/{n/1000}/", linear: true},
	{job: "kvorum retain /{i}/ --versions 3", after: removeRule, want: "/{i}/"},
	{job: "kvorum retain /b/{key} --purge", stage: compacted},

	{job: "kvorum apply --parts keys.json /{i}/", before: dumpJSON, after: countAndDeleteNew, want: " {n} ", linear: true, stage: bulk},
	{job: "kvorum apply --prune --parts one.json /{i}/", before: steps{fillNew[0], `echo '{"a":1}' >one.json`}, after: countNew, want: " 1 ", linear: true, stage: bulk},
	{job: "kvorum apply keys.json /keys/", about: "one change", before: steps{dumpJSON[0], changeOne[0]}, want: " 1 changed", linear: true},
	{job: "kvorum apply keys.yaml /keys/", about: "one change", before: steps{"kvorum dump --format yaml /keys/ >keys.yaml", changeOne[0]}, want: " 1 changed", linear: true},
	{job: "kvorum apply one.json /keys/", before: steps{`echo '{"f0005":{"k000500":{i}}}' >one.json`}, after: restoredOne, want: " 1 changed"},
	{job: "kvorum apply {i} /few/", about: "a directory, one change", before: steps{"kvorum dump /few/ {i}", "echo {i} >{i}/{last/10}"}, want: " 1 changed", linear: true, stage: bulk},
	{job: "kvorum dump /keys/", want: "k000999", linear: true},
	{job: "kvorum dump --format yaml /keys/", want: "k000999", linear: true},
	{job: "kvorum dump --format env /keys/", want: "K000999", linear: true},
	{job: "kvorum dump /few/ {i}", after: steps{"cat {i}/{last/10}"}, want: value, linear: true},
	{job: "kvorum sync --once /few/ {i}", after: steps{"cat {i}/{last/10}"}, want: value, linear: true},
	{job: "kvorum sync --once --template all:out /keys/ {i}", before: steps{`echo '{{range list ""}}{{.Key}} {{end}}' >all`}, after: steps{"cat {i}/out"}, want: "{last}", linear: true},
	{job: "kvorum exec /few/ -- env", want: "K000099=" + value, linear: true},

	{job: "kvorum lease grant 1h --id {i:016x}", after: revokeLease, want: "{i:016x}"},
	{job: "kvorum lease revoke {i:016x}", before: grantLease, want: " 0 "},
	{job: "kvorum lease keepalive 0000000000000001", want: "0000000000000001", peer: "etcdctl lease keep-alive --once 1"},
	{job: "kvorum lease info 0000000000000001", want: "0000000000000001", peer: "etcdctl lease timetolive 1"},
	{job: "kvorum lease info --keys 0000000000000001", want: "/locks/{n/10}/1", linear: true, peer: "etcdctl lease timetolive --keys 1"},
	{job: "kvorum lease list", want: "0000000000000064", linear: true, peer: "etcdctl lease list"},
	{job: "kvorum lock /free -- echo held", want: "held", peer: "etcdctl lock /free echo held"},
	{job: "kvorum lock --list /locks/queue", want: "0000000000000064", linear: true},
	{job: "kvorum elect /locks/queue", want: "waiter"},
	{job: "kvorum register /service up -- echo ran", want: "ran"},
}

const (
	writeUsers = `awk 'BEGIN { print "roles:"; for (i = 1; i <= {n/12}; i++) print "  x" i ": {read: [/x" i "/]}"
		print "users:"; for (i = 1; i <= {n/12}; i++) print "  x" i ": {roles: [x" i "], no_password: true}" }' >users.yaml`
	writePassword = "echo root >password"
	asRoot        = " --user root:root"
)

var operatorCommands = []row{
	{job: "kvorum status", want: "leader", peer: "etcdctl endpoint status"},
	{job: "kvorum top --once", want: "node-1"},
	{job: "kvorum clients list", want: "node-1:"},
	{job: "kvorum clients close {previous}", before: connect},
	{job: "kvorum du", want: "/keys/", linear: true},
	{job: "kvorum du /keys/f0000/", want: "k000000"},
	{job: "kvorum member list", want: "node-1", peer: "etcdctl member list"},
	{job: "kvorum quota set /{i}/ --keys 10", after: removeQuota, want: "/{i}/"},
	{job: "kvorum quota set /keys/ --keys 1000000", after: steps{"kvorum quota remove /keys/"}, want: "/keys/", linear: true, stage: bulk},
	{job: "kvorum quota list", want: "/quota/{n/1000}/", linear: true},
	{job: "kvorum quota remove /{i}/", before: setQuota},
	{job: "kvorum compact --physical {rev}", about: "one change", before: changeOne, after: restoredOne, want: "{rev}", stage: compacted},
	{job: "kvorum defrag", before: leaveGarbage, want: "node-1", linear: true, stage: bulk, peer: "etcdctl defrag"},

	{job: "kvorum snapshot save {i}.backup", after: steps{"kvorum snapshot status {i}.backup"}, linear: true, peer: "etcdctl snapshot save {i}.db"},
	{job: "kvorum snapshot status {i}.backup", before: saveBackup, linear: true},
	{job: "kvorum snapshot list {i}.backup", before: saveBackup, linear: true},
	{job: "kvorum snapshot verify {i}.backup", before: saveBackup, linear: true},
	{job: "kvorum export etcd {i}.db", after: steps{"etcdutl snapshot status {i}.db"}, linear: true},
	{job: "kvorum import etcd {i}.db {i}.backup", before: steps{"kvorum export etcd {i}.db"}, after: steps{"kvorum snapshot status {i}.backup"}, linear: true},
	{job: "kvorum export nats-kv {jetstream} {i}", before: steps{"bucket {i} {n/10}"}, want: "{n/10}", linear: true, stage: bulk},
	{job: "kvorum import nats-kv {jetstream} {i}", before: steps{"bucket {i} {n/10}", "kvorum export nats-kv {jetstream} {i}", "nats $JS.API.STREAM.DELETE.KV_{i}"},
		after: countNew, want: " {n/10} ", linear: true, stage: bulk},

	{job: "kvorum auth status", want: " false ", peer: "etcdctl auth status"},
	{job: "kvorum auth enable --password-file password", before: steps{writePassword}, after: steps{"kvorum auth status" + asRoot, "kvorum auth disable" + asRoot}, want: " true ", stage: secured},
	{job: "kvorum auth disable" + asRoot, before: steps{writePassword, "kvorum auth enable --password-file password"}, after: steps{"kvorum auth status"}, want: " false ", stage: secured},
	{job: "kvorum auth revoke-tokens" + asRoot, before: steps{writePassword, "kvorum auth enable --password-file password"}, after: steps{"kvorum auth disable" + asRoot}, stage: secured},
	{job: "kvorum auth apply --parts users.yaml", about: "n/12 users", before: steps{writeUsers},
		after: steps{"kvorum user show x1", `times {n/12} native auth-change changes:{delete_user:{name:"x{j}"}} changes:{delete_role:{name:"x{j}"}}`}, want: "/x1/", linear: true, stage: bulk},
	{job: "kvorum user list", want: "u{n/100}", linear: true, peer: "etcdctl user list"},
	{job: "kvorum user show u1", want: "/r1/", peer: "etcdctl user get --detail u1"},
	{job: "kvorum user add u{i} --no-password", after: deleteUser},
	{job: "kvorum user passwd u{i} --new-password-file password", before: steps{addUser[0], writePassword}, after: deleteUser},
	{job: "kvorum user grant u{i} r1", before: addUser, after: deleteUser, want: `roles:"r1"`},
	{job: "kvorum user revoke u{i} r1", before: addUserInR1, after: deleteUser},
	{job: "kvorum user limit u1 --rate {i}", after: steps{"kvorum user show -o json u1"}, want: "{i}"},
	{job: "kvorum user delete u{i}", before: addUser},
	{job: "kvorum role list", want: "r{n/100}", linear: true, peer: "etcdctl role list"},
	{job: "kvorum role show r1", want: "/r1/", peer: "etcdctl role get r1"},
	{job: "kvorum role add r{i}", after: deleteRole},
	{job: "kvorum role grant r{i} read /a", before: addRole, after: deleteRole, want: `key:"/a"`},
	{job: "kvorum role revoke r{i} /a", before: addRoleWithA, after: deleteRole},
	{job: "kvorum role delete r{i}", before: addRole},
}
