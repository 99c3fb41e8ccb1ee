package growth

const allKeys = `key:"/keys/" range_end:"/keys0"`

var (
	campaign  = steps{grantLease[0], `native campaign name:"/{i}" lease:{i} value:"a"`}
	newBucket = steps{"bucket {i} 1"}
	fullOne   = steps{"bucket {i} {n}"}
	dropOne   = steps{"nats $JS.API.STREAM.DELETE.KV_{i}"}
)

var nativeRequests = []row{
	{job: "native get keys.f0005.k000500", want: value},
	{job: "native list keys", about: "the first page", want: "{key}", linear: true},
	{job: "native range " + allKeys + " limit:10", want: "k000009"},
	{job: "native range " + allKeys + " count_only:true", want: "{n}"},
	{job: "native range " + allKeys + " limit:10 sort_order:DESCEND", want: "{last}"},
	{job: "native range " + allKeys + " min_mod_revision:{rev}", before: changeOne, after: restoredOne, want: "{i}", linear: true},
	{job: "native range-at " + allKeys + " revision:{rev} limit:10", want: "k000009"},
	{job: "native versions " + allKeys + " limit:10", want: "/keys/"},
	{job: "native versions " + allKeys + " limit:10", want: "/keys/", stage: compacted},
	{job: `native versions key:"/versions" limit:10`, want: "/versions"},
	{job: "native history " + allKeys + " since:{revision:1} limit:10", want: "k000009"},
	{job: "native sync " + allKeys, want: "published"},
	{job: "native feed after:{revision:{rev-1}}", before: putNew, want: "/{i}/a"},
	{job: "native feed-leader after:{revision:{rev-1}}", before: putNew, want: "/{i}/a"},
	{job: `native batch parts:{subject:"kv.get.keys.f0005.k000500"}`, want: value},
	{job: `native batch-leader parts:{subject:"kv.put.one" body:"{i}"}`, after: steps{"native get one"}, want: "{i}"},
	{job: "native put one {i}", after: steps{"native get one"}, want: "{i}"},
	{job: "native delete {i}.a", before: putNew, after: countNew, want: " 0 "},
	{job: `native delete-range key:"/{i}/" range_end:"/{i}0"`, before: putNew, about: "one key", want: "deleted"},
	{job: `native txn compare:{key:"/{i}"} success:{put:{key:"/one" value:"{i}"}}`, after: steps{"native get one"}, want: "{i}"},
	{job: "native compact revision:{rev}", about: "one change", before: putNew, want: "{rev}", stage: compacted},
	{job: `native sizes prefix:"/" depth:1`, about: "the first page", want: "/b/", linear: true},
	{job: "native backup", about: "the first page", linear: true},

	{job: "native retention-list", want: "/rule/{n/1000}/", linear: true},
	{job: `native retention-set prefix:"/{i}/" versions:3`, after: removeRule, want: "/{i}/"},
	{job: `native retention-set prefix:"/keys/" versions:3`, after: steps{`native retention-set prefix:"/keys/"`}, want: "/keys/", linear: true, stage: bulk},
	{job: `native retention-purge key:"/b/{key}"`, want: "revision", stage: compacted},
	{job: "native quota-list", want: "/quota/{n/1000}/", linear: true},
	{job: `native quota-set prefix:"/{i}/" max_keys:10`, after: removeQuota, want: "/{i}/"},

	{job: "native status", want: "node-1"},
	{job: "native member-list", want: "node-1"},
	{job: "native clients", want: "node-1:"},
	{job: `native disconnect id:"{previous}"`, before: connect},
	{job: "native defragment node-1", about: "only starts it", after: steps{"kvorum defrag"}, want: "state_bytes", stage: bulk},
	{job: "native auth-status", want: "auth_revision"},
	{job: "native auth-list", want: "u{n/100}", linear: true},
	{job: `native auth-list user:"u1"`, want: "u1"},
	{job: `native auth-change changes:{add_role:{name:"r{i}"}}`, after: deleteRole},
	{job: `native login name:"root" password:"root"`, before: enableAuth, after: disableAuth, want: "token", stage: secured},

	{job: "native lease-grant id:{i} ttl_millis:60000", after: revokeLease},
	{job: "native lease-revoke id:{i}", before: grantLease, want: "revision"},
	{job: "native lease-keepalive ids:1", want: "left"},
	{job: "native lease-info id:1", want: "left"},
	{job: "native lease-list limit:10", want: "more"},
	{job: `native lock locks.queue {"lease":"{i:016x}","wait":"0s"}`, about: "n/10 waiters", before: grantLease, after: revokeLease, want: "ahead"},
	{job: `native unlock locks.queue {"lease":"{i:016x}"}`, about: "n/10 waiters", before: steps{grantLease[0], `etcd KV.Put key:"/locks/queue/{i:016x}" lease:{i}`}, after: revokeLease, want: "revision"},
	{job: `native campaign name:"/{i}" lease:{i} value:"a"`, before: grantLease, after: revokeLease, want: "fence"},
	{job: `native proclaim name:"/{i}" lease:{i} fence:{rev} value:"b"`, before: campaign, after: revokeLease, want: "revision"},
	{job: `native resign name:"/{i}" lease:{i}`, before: campaign, after: revokeLease, want: "revision"},
	{job: `native leader name:"/locks/queue"`, want: "waiter"},
	{job: `native observe name:"/locks/queue"`, want: "waiter"},

	{job: `native bucket-write key:"/b/{key}" value:"{i}"`, after: steps{"native get b.f0005.k000500"}, want: "{i}"},
	{job: `native bucket-get bucket:"b" key:"/b/{last}"`, want: value},
	{job: `native bucket-entries bucket:"b" limit:10`, want: value},
	{job: `native bucket-info name:"b"`, want: "{n}"},
	{job: "native bucket-list", want: "b{n/1000}", linear: true},
	{job: `native bucket-set name:"{i}"`, after: dropOne, want: "{i}"},
	{job: `native bucket-purge bucket:"{i}"`, about: "one key", before: newBucket, after: dropOne, want: "purged"},
	{job: `native bucket-delete bucket:"{i}"`, about: "one key", before: newBucket, want: "revision"},
}

const (
	oneEntry   = `$KV.b.f0005.k000500`
	bucketOf   = `{"name":"KV_{i}","subjects":["$KV.{i}.>"],"discard":"new","allow_rollup_hdrs":true,"deny_delete":true,"allow_direct":true,"max_msgs_per_subject":`
	consumerOf = `{"stream_name":"KV_b","config":{"durable_name":"c{i}","ack_policy":"explicit"}}`
)

var (
	newConsumer    = steps{"nats $JS.API.CONSUMER.CREATE.KV_b.c{i} " + consumerOf}
	deleteConsumer = steps{"nats $JS.API.CONSUMER.DELETE.KV_b.c{i}"}
	pullOne        = `nats $JS.API.CONSUMER.MSG.NEXT.KV_b.c{i} {"batch":1}`
)

var keyValueRequests = []row{
	{job: "nats " + oneEntry + " " + value, want: `"seq"`},
	{job: "nats $JS.API.DIRECT.GET.KV_b.$KV.b.f0001.k000100", want: value},
	{job: `nats $JS.API.STREAM.MSG.GET.KV_b {"last_by_subj":"` + oneEntry + `"}`, want: oneEntry},
	{job: "nats $JS.API.INFO", want: "streams", linear: true},
	{job: "nats $JS.API.STREAM.INFO.KV_b", want: `"messages":{n},`},
	{job: "nats $JS.API.STREAM.NAMES", want: "KV_b{n/1000}", linear: true},
	{job: "nats $JS.API.STREAM.LIST", want: "KV_b{n/1000}", linear: true},
	{job: "nats $JS.API.STREAM.CREATE.KV_{i} " + bucketOf + "1}", after: dropOne, want: "KV_{i}"},
	{job: "nats $JS.API.STREAM.UPDATE.KV_{i} " + bucketOf + "5}", before: newBucket, after: dropOne, want: `"max_msgs_per_subject":5`},
	{job: "nats $JS.API.STREAM.PURGE.KV_{i}", before: fullOne, after: dropOne, want: `"purged":{n}`, linear: true, stage: bulk},
	{job: "nats $JS.API.STREAM.DELETE.KV_{i}", before: fullOne, want: `"success":true`, linear: true, stage: bulk},
	{job: newConsumer[0], after: deleteConsumer, want: `"num_pending":{n}`},
	{job: "nats $JS.API.CONSUMER.DURABLE.CREATE.KV_b.c{i} " + consumerOf, after: deleteConsumer, want: `"num_pending":{n}`},
	{job: "nats $JS.API.CONSUMER.INFO.KV_b.c{i}", before: newConsumer, after: deleteConsumer, want: `"num_pending":{n}`},
	{job: "nats $JS.API.CONSUMER.NAMES.KV_b", before: newConsumer, after: deleteConsumer, want: "c{i}"},
	{job: pullOne, before: newConsumer, after: deleteConsumer, want: "$JS.ACK."},
	{job: "nats {previous} +ACK", before: steps{newConsumer[0], pullOne}, after: steps{"nats $JS.API.CONSUMER.INFO.KV_b.c{i}", deleteConsumer[0]}, want: `"num_ack_pending":0`},
	{job: deleteConsumer[0], before: newConsumer, want: `"success":true`},
	{job: "nats.go Keys b", want: " {n} ", linear: true},
	{job: "nats.go Watch b >", want: " {n} ", linear: true},
	{job: "nats.go Watch b f0005.*", want: " 100 "},
	{job: "nats.go Watch b *.k000500", want: " 1 ", linear: true},
	{job: "nats.go History b f0005.k000500", want: " 1 "},
	{job: "nats.go Delete b f0005.k000500", after: steps{"nats " + oneEntry + " " + value}},
	{job: "nats.go Purge b f0005.k000500", after: steps{"nats " + oneEntry + " " + value}},
	{job: "nats.go PurgeDeletes b", before: steps{"nats.go Delete b gone"}, after: steps{"nats $JS.API.STREAM.INFO.KV_b"}, want: `"messages":{n},`, linear: true},
}
