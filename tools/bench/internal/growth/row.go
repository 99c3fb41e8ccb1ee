package growth

import "strings"

// row is one job. It consists of steps, which are text: see site.run for their kinds, and site.expand for their placeholders.
type row struct {
	job           string
	before, after steps  // run for each repetition, and are not measured
	want          string // must be in the output of the job or of the steps after it
	// linear says that the job's input or result grows with the size. All other jobs should cost the same at both sizes.
	linear bool
	stage  stage
	// peer is the same job for etcd, if the job itself is not in a peer's API. It gets the same steps before it.
	peer  string
	about string // what the job does not tell
	group string
}

type steps = []string

func (r row) name() string {
	name := r.job
	if r.about != "" {
		name += " (" + r.about + ")"
	}
	if r.stage == compacted {
		name += " (compacted)"
	}
	return name
}

func kindOf(step string) string {
	kind, _, _ := strings.Cut(step, " ")
	return kind
}

// stage orders the rows, so that none finds the store changed much by those before it.
type stage int

const (
	withHistory stage = iota
	compacted
	bulk    // jobs that change many keys, or that continue in the background; they run once
	secured // jobs that enable authentication, which closes connections; they run once
)

var compactAll = steps{`etcd KV.Put key:"/one" value:"1"`, "etcd KV.Compact revision:{rev} physical:true"}

// stageSteps prepare Kvorum and etcd for each stage.
var stageSteps = []steps{
	withHistory: nil,
	compacted:   compactAll,
	bulk:        nil,
	secured:     {`etcd Auth.UserAdd name:"root" password:"root"`, `etcd Auth.UserGrantRole user:"root" role:"root"`},
}

// The contents of the stores. etcd has no buckets, so it gets the keys of the large one as plain keys.
var (
	sharedContents = steps{
		`fill /keys/ {n}`,
		`fill /few/ {n/10}`,
		`times {n/10} etcd KV.Put key:"/versions" value:"{j}"`,
		`times {n/10} etcd Lease.LeaseGrant ID:{j} TTL:3600`,
		`times {n/10} etcd KV.Put key:"/locks/queue/{j:x}" value:"waiter" lease:{j}`,
		`times {n/10} etcd KV.Put key:"/locks/{j}/1" lease:1`,
		`times {n/100} etcd Auth.RoleAdd name:"r{j}"`,
		`times {n/100} etcd Auth.RoleGrantPermission name:"r{j}" perm:{key:"/r{j}/" range_end:"/r{j}0"}`,
		`times {n/100} etcd Auth.UserAdd name:"u{j}" options:{no_password:true}`,
		`times {n/100} etcd Auth.UserGrantRole user:"u{j}" role:"r{j}"`,
		`etcd KV.Put key:"/one" value:"1"`,
	}
	etcdContents   = steps{`fill /b/ {n}`}
	bucketContents = steps{`bucket b {n}`, `times {n/1000} bucket b{j} 1`}
	kvorumContents = steps{
		`times {n/1000} native quota-set prefix:"/quota/{j}/" max_keys:10`,
		`times {n/1000} native retention-set prefix:"/rule/{j}/" versions:3`,
	}
)

func allRows() (all []row) {
	for _, g := range []struct {
		title string
		rows  []row
	}{
		{"Commands for keys", keyCommands}, {"Commands for operators", operatorCommands}, {"Native API", nativeRequests},
		{"etcd's API", etcdRequests}, {"KeyValue API", keyValueRequests}, {"Console", consolePages}, {"Libraries", libraryCalls},
	} {
		for _, r := range g.rows {
			r.group = g.title
			all = append(all, r)
		}
	}
	return all
}
