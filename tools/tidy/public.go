package main

import (
	"path"
	"slices"
	"strings"
)

// publicPackages are the packages that other modules can import, apart from those below tests. The list
// is closed: releases have promised these, and new code goes below an internal.
var publicPackages = strings.Fields(`
	libs/api libs/api/kvjson libs/api/kvpb libs/api/subject libs/backup libs/badgerstore libs/badgerstore/disk
	libs/badgerstore/wal libs/certs libs/certs/authority libs/check libs/check/workload libs/client libs/client/watchstate
	libs/core/auth libs/core/bucket libs/core/bus libs/core/bus/bustest libs/core/bus/membus libs/core/clustertime
	libs/core/command libs/core/fanout libs/core/grant libs/core/joining libs/core/lease libs/core/lock libs/core/member
	libs/core/mutant libs/core/mvcc libs/core/recent libs/core/replica libs/core/roster libs/core/snapshot libs/core/store
	libs/core/store/memstore libs/core/store/storetest libs/etcddb libs/etcddb/live libs/feed libs/feed/feedstate
	libs/kvorumtest libs/monitor libs/natsbus libs/sim libs/svc libs/svc/settings libs/svc/spelling services/console services/etcd
	services/etcd/hub services/natskv services/node services/node/statefulset services/node/wire services/watch
	tools/kvorum/cli tools/kvorum/dev tools/torture/diskerror tools/torture/powerfs
`)

func checkPublic(t *tree, report func(string, string, ...any)) {
	reported := map[string]bool{}
	t.goFiles(func(f file) {
		dir := path.Dir(f.path)
		importable := !f.test && f.syntax.Name.Name != "main" && !slices.Contains(strings.Split(dir, "/"), "internal")
		if importable && !within(dir, "tests") && !slices.Contains(publicPackages, dir) && !reported[dir] {
			reported[dir] = true
			report(dir, "a new public package: move it below internal")
		}
	})
}
