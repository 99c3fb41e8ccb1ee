# For golangci-lint v2. The standard linters and those below whose findings are
# nearly always mistakes. What is off is off for a reason:
#
# - depguard, gomodguard, revive's exported and package-comments: tools/tidy
#   knows this repository's layers and documents, and says why.
# - cyclop, gocognit, gocyclo, maintidx, nestif, funlen, lll, dupl, goconst:
#   numbers that say little; review looks at files and functions.
# - exhaustruct, mnd, wsl, nlreturn, varnamelen, godot: noise; short names in
#   small scopes and zero values that mean something are Go's way.
# - err113, wrapcheck: errors cross the wire with a kind and a message, which
#   are made where they happen.
# - paralleltest, tparallel, testpackage: tests are table-driven and in-package
#   on purpose; simulations and clusters set state of the whole process.
# - gochecknoglobals, ireturn, interfacebloat: tables and constants are package
#   state; interfaces stay small by review.
# - gosec: conversions between sizes of integers are everywhere in codecs, which
#   are fuzzed.
# - unparam: functions of one family have one signature, and a test's helper
#   may always be called with the same value.
# - exhaustive: a switch with a default is what append-only lists need.
version: "2"

issues:
  max-issues-per-linter: 0
  max-same-issues: 0

linters:
  default: standard
  enable: &all-but-vet
    - asciicheck
    - bidichk
    - copyloopvar
    - durationcheck
    - errcheck
    - errorlint
    - ineffassign
    - makezero
    - misspell
    - nilerr
    - nolintlint
    - staticcheck
    - unconvert
    - unused
    - wastedassign
  settings:
    errorlint:
      # io.EOF and private sentinels are compared where nothing wraps them.
      comparison: false
    staticcheck:
      # ST1000: generated packages are described in their .proto files.
      checks: ["all", "-ST1000"]
  exclusions:
    generated: strict
    # A failing Close of something that was only read changes nothing.
    presets: [std-error-handling]
    rules:
      # What a test leaves unchecked shows in what it checks next.
      - path: _test\.go
        linters: [errcheck]
      # Close takes a lock only to wait for the handlers that hold it.
      - path: internal/natsbus/internal/peer/peer\.go
        text: SA2001
      # age deprecates keys that are not post-quantum, but users encrypt their backups with them.
      - text: "SA1019: filippo.io/age.(ParseRecipients|GenerateX25519Identity) "
        linters: [staticcheck]
      # The files that the first release (df563af) already had get only go vet's checks. When one moves, change its entry. Add no other.
      - {linters: *all-but-vet, path: '^internal/badgerstore/(apply_test|count_test|crash_test|damage_test|emptyfiles_test|flush_test|incoming|load_test|machine_test)\.go$'}
      - {linters: *all-but-vet, path: '^internal/badgerstore/(metamorphic_test|open_test|options|point_test|store|store_test|verify_test)\.go$'}
      - {linters: *all-but-vet, path: '^internal/badgerstore/internal/datadir/(damage|errors|guards|identity)\.go$'}
      - {linters: *all-but-vet, path: '^internal/badgerstore/internal/lsm/(badger_test|discard_test|emptyfiles|memfiles|pending|pending_test|state|stateiterator)\.go$'}
      - {linters: *all-but-vet, path: '^internal/badgerstore/internal/lsm/(stateview|versions_test)\.go$'}
      - {linters: *all-but-vet, path: '^internal/badgerstore/internal/raftlog/(append|log|log_test|logread|logview|record)\.go$'}
      - {linters: *all-but-vet, path: '^internal/badgerstore/internal/sstable/(tables|verify)\.go$'}
      - {linters: *all-but-vet, path: '^internal/badgerstore/internal/testkit/(files)\.go$'}
      - {linters: *all-but-vet, path: '^internal/badgerstore/wal/(read|wal|wal_test)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/bus/(bus)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/bus/bustest/(bustest|cases)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/bus/membus/(event|example_test|membus|membus_test)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/command/(command|command_test|quick)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/fanout/(batch|doc|limits|message|prefixes|queue|range|snapshot|snapshot_test|stream_test|tails|watcher_test)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/fanout/(window|window_test|world_test)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/lease/(clock|clock_test|doc|model_test|queue)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/lock/(check|doc|name|name_test|plan|plan_test|registry|registry_test|turns)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/member/(apply|checkpoint|checkpoint_test|doc|expiry|leases|leases_test|log|log_test|member|member_test|renew)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/member/(snapshot|waiting|waiting_test)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/mutant/(all|bugs|doc|mutant_test|off|on)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/mvcc/(batch|change_test|check|conflict_test|counts_test|dedup_test|digest_test|doc|events|example_test|lease)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/mvcc/(lease_test|limits|lock|machine|machine_test|model_lease_test|model_test|operation|property_test|published)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/mvcc/(random_test|script_test|show_test|timer|timer_test|trim|txn_test)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/mvcc/internal/dedup/(dedup|slot)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/mvcc/internal/pending/(digest|hot|hot_test|row)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/mvcc/internal/query/(compare|conflict|ranges|txn)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/mvcc/internal/stored/(fuzz_test|history|meta|record)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/recent/(before|before_test|poll|recent|recent_test)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/replica/(cluster_test|doc|effects|health|limits|notices|notices_test|proposals|reads|reads_test|replica)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/replica/(replica_test|snapshot)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/roster/(joining|joining_test)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/snapshot/(read|snapshot|snapshot_test|write)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/store/(store)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/store/memstore/(damage|damage_test|log|memstore_test|state|store|view)\.go$'}
      - {linters: *all-but-vet, path: '^internal/core/store/storetest/(log|node|state|storetest)\.go$'}
      - {linters: *all-but-vet, path: '^internal/feed/(doc|follow|follow_test|request)\.go$'}
      - {linters: *all-but-vet, path: '^internal/feed/feedstate/(feedstate|feedstate_test)\.go$'}
      - {linters: *all-but-vet, path: '^internal/natsbus/(client|client_bench_test|client_test|doc|example_test|limits|operations|operations_test|peer|service)\.go$'}
      - {linters: *all-but-vet, path: '^internal/natsbus/(service_test|stats|testing_test)\.go$'}
      - {linters: *all-but-vet, path: '^internal/natsbus/internal/embedded/(logger|server)\.go$'}
      - {linters: *all-but-vet, path: '^internal/natsbus/internal/peer/(child_test|forward|frame|frame_test|outbox|peer_bench_test|peer_test|probe|snapshot)\.go$'}
      - {linters: *all-but-vet, path: '^internal/natsbus/internal/peer/(snapshot_receive|snapshot_test)\.go$'}
      - {linters: *all-but-vet, path: '^internal/svc/(doc|example_test|flags|freeport|main|memory|memory_test|pprof|secret|svc_test)\.go$'}
      - {linters: *all-but-vet, path: '^internal/testkit/check/(answer|calls|doc|history|leases|linear|linear_test|locks|model|mutation_test|owners|page|past)\.go$'}
      - {linters: *all-but-vet, path: '^internal/testkit/check/(record_test|requests_test|sessions|sessions_test|show|story_test|timeline|watch|watch_test)\.go$'}
      - {linters: *all-but-vet, path: '^internal/testkit/check/workload/(workload)\.go$'}
      - {linters: *all-but-vet, path: '^internal/testkit/network/(network)\.go$'}
      - {linters: *all-but-vet, path: '^internal/testkit/sim/(client|clientbus|clockdrift|clockdrift_test|disk|doc|fanout|fanoutfaults|fanoutfeed|judge|kv|kv_test)\.go$'}
      - {linters: *all-but-vet, path: '^internal/testkit/sim/(kvhistory|kvrequests|liveness|locker|mutants_test|nemesis|node|options|past|plant_off|plant_on|reference)\.go$'}
      - {linters: *all-but-vet, path: '^internal/testkit/sim/(rejoin|safety|safety_test|serve|shrink|shrink_test|sim_test|storage|trace|upkeep|watcher|watchers)\.go$'}
      - {linters: *all-but-vet, path: '^internal/testkit/sim/(watchers_test|world)\.go$'}
      - {linters: *all-but-vet, path: '^libs/api/(doc|errors|errors_test|errorwire|limits|limits_test|names|position|position_test)\.go$'}
      - {linters: *all-but-vet, path: '^libs/api/kvjson/(bench_test|example_test|fuzz_test|golden_test|kvjson|lease|list|list_test|lock|protocol_test|reader)\.go$'}
      - {linters: *all-but-vet, path: '^libs/api/kvjson/(refuse_test|status|text|txn|watch|writer)\.go$'}
      - {linters: *all-but-vet, path: '^libs/api/kvpb/(batch|unknown)\.go$'}
      - {linters: *all-but-vet, path: '^libs/api/subject/(example_test|header|subject|subject_test|tokens)\.go$'}
      - {linters: *all-but-vet, path: '^libs/client/(admin|backoff|call|client|client_test|compare|conditional|doc|election|errors|example_test|headers|history|hold)\.go$'}
      - {linters: *all-but-vet, path: '^libs/client/(keyvalue|leading|lease|listener|mutex|place|read|request|session|session_test|span|txn|watch|watch_run|write)\.go$'}
      - {linters: *all-but-vet, path: '^libs/client/internal/transport/(batch|pace|pace_test)\.go$'}
      - {linters: *all-but-vet, path: '^libs/client/watchstate/(answer|doc|example_test|input|live|message|message_test|mistake_off|mistake_on|model_test|mutants_test)\.go$'}
      - {linters: *all-but-vet, path: '^libs/client/watchstate/(scope|scope_test|state)\.go$'}
      - {linters: *all-but-vet, path: '^libs/shared/wait/(queue)\.go$'}
      - {linters: *all-but-vet, path: '^services/etcd/(admin_test|bench_test|config|doc|exposition|fakenodes_test|hash_test|health|http|http_test|intercept)\.go$'}
      - {linters: *all-but-vet, path: '^services/etcd/(intercept_test|keepalive|keepalive_test|kv_test|leadership|lease|lease_test|lock|lock_test|metrics|pages_test)\.go$'}
      - {linters: *all-but-vet, path: '^services/etcd/(results_test|run|run_test|stack_test|streams|watch|watch_test)\.go$'}
      - {linters: *all-but-vet, path: '^services/etcd/cmd/kvorum-etcd/(main)\.go$'}
      - {linters: *all-but-vet, path: '^services/etcd/hub/(batch|doc|handout|hub|hub_test|index|limits|store_test|stream|stream_test|watch|window)\.go$'}
      - {linters: *all-but-vet, path: '^services/etcd/internal/convert/(check|check_test|codec|convert|convert_test|decode|decode_test|errors|errors_test|order)\.go$'}
      - {linters: *all-but-vet, path: '^services/etcd/internal/etcdadmin/(cluster|hash|maintenance)\.go$'}
      - {linters: *all-but-vet, path: '^services/etcd/internal/etcdauth/(auth)\.go$'}
      - {linters: *all-but-vet, path: '^services/etcd/internal/kv/(pages|rangestream|results|server)\.go$'}
      - {linters: *all-but-vet, path: '^services/etcd/internal/mux/(loop|split)\.go$'}
      - {linters: *all-but-vet, path: '^services/etcd/internal/testkit/(node)\.go$'}
      - {linters: *all-but-vet, path: '^services/etcd/internal/upstream/(source|store|survey)\.go$'}
      - {linters: *all-but-vet, path: '^services/node/(config|config_test|doc|flags|node|run)\.go$'}
      - {linters: *all-but-vet, path: '^services/node/cmd/kvorum-node/(main)\.go$'}
      - {linters: *all-but-vet, path: '^services/node/internal/bootstrap/(damaged)\.go$'}
      - {linters: *all-but-vet, path: '^services/node/internal/cluster/(greeter_test)\.go$'}
      - {linters: *all-but-vet, path: '^services/node/internal/events/(feed_bench_test|recent)\.go$'}
      - {linters: *all-but-vet, path: '^services/node/internal/maintenance/(digests|keeper|scrub)\.go$'}
      - {linters: *all-but-vet, path: '^services/node/internal/raftnode/(appender|applier|consensus|lag|mailbox|mailbox_test|raftlog|readers|snapshots)\.go$'}
      - {linters: *all-but-vet, path: '^services/node/internal/routing/(router)\.go$'}
      - {linters: *all-but-vet, path: '^services/node/internal/server/(batch|feed|locks|moveleader)\.go$'}
      - {linters: *all-but-vet, path: '^services/node/internal/status/(status)\.go$'}
      - {linters: *all-but-vet, path: '^services/node/wire/(headers|headers_test)\.go$'}
      - {linters: *all-but-vet, path: '^services/watch/(bench_test|client_test|config|doc|limits|node_test|replica|run|takeover_test|watch_test|watchers_test)\.go$'}
      - {linters: *all-but-vet, path: '^services/watch/cmd/kvorum-watch/(main)\.go$'}
      - {linters: *all-but-vet, path: '^services/watch/internal/history/(answer|decode|decode_test|history|requests)\.go$'}
      - {linters: *all-but-vet, path: '^tests/cclient/(cclient_test|doc)\.go$'}
      - {linters: *all-but-vet, path: '^tests/client/(call_test|doc|election_test|fake_test|fan_test|hang_test|lease_test|lock_test|queue_test|request_test|watch_test)\.go$'}
      - {linters: *all-but-vet, path: '^tests/cluster/(badinput_test|batch_test|cluster_test|compact_test|damage_test|damaging_test|faults_test|feed_test)\.go$'}
      - {linters: *all-but-vet, path: '^tests/cluster/(fulldisk_test|keyttl_test|lease_test|leasebad_test|leasefaults_test|leaseload_test|lock_test|lostdisk_test)\.go$'}
      - {linters: *all-but-vet, path: '^tests/cluster/(moveleader_test|startup_test)\.go$'}
      - {linters: *all-but-vet, path: '^tests/containers/(builder_test|doc|load_test|stack_test|story_test)\.go$'}
      - {linters: *all-but-vet, path: '^tests/etcd/(auth_test|background_test|case_test|client_test|cluster_test|command_test|compact_test|compare_test)\.go$'}
      - {linters: *all-but-vet, path: '^tests/etcd/(conformance_test|errors_test|etcdctl_test|flood_test|http_test|large_test|lease_test|lock_test|main_test)\.go$'}
      - {linters: *all-but-vet, path: '^tests/etcd/(maintenance_test|metadata_test|put_test|quorum_test|random_test|range_test|seen_test|servers_test|stream_test)\.go$'}
      - {linters: *all-but-vet, path: '^tests/etcd/(text_test|txn_test|watch_test)\.go$'}
      - {linters: *all-but-vet, path: '^tests/harness/(harness)\.go$'}
      - {linters: *all-but-vet, path: '^tools/bench/(deliveries|doc|failover|figure|figure_test|goals|groups|keys|leases|limits|loop|main|options|options_test|profile)\.go$'}
      - {linters: *all-but-vet, path: '^tools/bench/(profile_test|render|report|report_test|result|rows|run|run_test|runner|semantics_test|smoke_test|watch)\.go$'}
      - {linters: *all-but-vet, path: '^tools/bench/internal/drivers/(build|etcd|gateway|jetstream|kvorum|ready)\.go$'}
      - {linters: *all-but-vet, path: '^tools/bench/internal/procs/(usage)\.go$'}
      - {linters: *all-but-vet, path: '^tools/kvorum/(main)\.go$'}
      - {linters: *all-but-vet, path: '^tools/kvorum/cli/(cli|cli_test|doc|lease_test|lock_test)\.go$'}
      - {linters: *all-but-vet, path: '^tools/kvorum/dev/(child|cluster|dev_test|doc|layout|main|process_linux|process_other|ready)\.go$'}
      - {linters: *all-but-vet, path: '^tools/kvorum/internal/subcommand/(output|usage)\.go$'}
      - {linters: *all-but-vet, path: '^tools/kvorum/internal/subcommand/admincmd/(status)\.go$'}
      - {linters: *all-but-vet, path: '^tools/kvorum/internal/subcommand/keycmd/(del|history|put|txn|watch)\.go$'}
      - {linters: *all-but-vet, path: '^tools/kvorum/internal/subcommand/processcmd/(elect|lease|lock)\.go$'}
      - {linters: *all-but-vet, path: '^tools/sim/(main|many)\.go$'}
      - {linters: *all-but-vet, path: '^tools/tidy/(layers|main|modules|rules|tidy_test|tree)\.go$'}
      - {linters: *all-but-vet, path: '^tools/torture/(caller|cluster|collect|containers|disk|doc|etcdconvert|etcdidle|etcdleases|etcdwatches|faults|faultsdisk)\.go$'}
      - {linters: *all-but-vet, path: '^tools/torture/(faultsnet|flips|isolate|judge|leases|load|locks|main|meter|powerdisk|process|record|report|run|status)\.go$'}
      - {linters: *all-but-vet, path: '^tools/torture/(torture_test|watches)\.go$'}
      - {linters: *all-but-vet, path: '^tools/torture/diskerror/(diskerror_test|doc)\.go$'}
      - {linters: *all-but-vet, path: '^tools/torture/powerfs/(child_test|cut|dir|doc|expect_test|faults|faults_test|inode|journal|mount|names_test|node|powerfs)\.go$'}
      - {linters: *all-but-vet, path: '^tools/torture/powerfs/(powerfs_test|store_test|storechild_test)\.go$'}
