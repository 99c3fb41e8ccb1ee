package mvcc

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/backuppages"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// commandKind says how TestModel draws one type of command.
type commandKind struct {
	weight  int
	version uint32 // of the cluster, at least
	draw    func(g *generator) *command.Command
}

// commandKinds has a row for each field of command.Command's op.
var commandKinds = map[protoreflect.Name]commandKind{
	"put":           {40, 0, plain("put")},
	"delete_range":  {8, 0, plain("delete_range")},
	"txn":           {20, 0, plain("txn")},
	"compact":       {3, 0, plain("compact")},
	"lease_grant":   {5, 0, plain("lease_grant")},
	"lease_revoke":  {2, 0, plain("lease_revoke")},
	"expire":        {6, 0, plain("expire")},
	"change":        {1, 0, (*generator).change},
	"auth":          {4, roster.VersionAuth, (*generator).auth},
	"retain":        {5, 4, (*generator).retain},
	"purge":         {2, 4, func(g *generator) *command.Command { return purgeCommand(g.bounds(70)) }},
	"sweep":         {3, 4, func(*generator) *command.Command { return backuppages.SweepCommand() }},
	"tick":          {6, 5, (*generator).tick},
	"bucket_write":  {70, 4, (*generator).bucketWrite},
	"bucket_set":    {8, 4, (*generator).bucketSet},
	"bucket_purge":  {3, 4, (*generator).bucketPurge},
	"bucket_delete": {1, 4, (*generator).bucketDelete},
	"quota_set":     {8, 6, (*generator).quotaSet},
	"quota_step":    {3, 6, func(*generator) *command.Command { return quotaStep() }},
}

func commandOp() protoreflect.OneofDescriptor {
	return new(command.Command).ProtoReflect().Descriptor().Oneofs().ByName("op")
}

func typeOf(c *command.Command) protoreflect.Name {
	return c.ProtoReflect().WhichOneof(commandOp()).Name()
}

// plain draws a type of command that generator.command makes.
func plain(name protoreflect.Name) func(*generator) *command.Command {
	return func(g *generator) *command.Command {
		for {
			if c := g.command(); typeOf(c) == name {
				return c
			}
		}
	}
}

func oneOf[T any](g *generator, choices ...T) T { return choices[g.IntN(len(choices))] }

var (
	someBuckets  = []string{"a", "a", "a", "a-b"}
	somePrefixes = []string{"a", "a/", "a/1", "b", "\xff", "/", "/a/", "/a/x", "k00"}
	// mixedContenders are the keys of someLeases for the lock "a", in the native form and in that of etcd's clients.
	mixedContenders = []string{"a/-3", "a/0000000000000007", "a/7", "a/8", "a/fffffffffffffffd"}
	// manyKeys are more than a block of a change record holds.
	manyKeys = func() (keys []string) {
		for i := range stored.BlockChanges + 30 {
			keys = append(keys, fmt.Sprintf("k%03d", i))
		}
		return keys
	}()
)

func (g *generator) bucketKey(bucket string) string {
	return "/" + bucket + "/" + oneOf(g, "x", "y", "x/1", "x/2", "y/1", "x*", "xx", "z", "z/1")
}

func (g *generator) filter(bucket string) []byte {
	return []byte("/" + bucket + "/" + oneOf(g, ">", "x", "x*", "*", "*/1", "x/>", "y/1"))
}

// chooseKeys chooses the keys of the next commands or reads.
func (g *generator) chooseKeys() {
	g.keys, g.bulk, g.revision = nil, 0, g.model.revision()
	switch n := g.IntN(100); {
	case n < 8:
		g.keys, g.bulk = manyKeys, len(manyKeys)
	case n < 30:
		g.keys = []string{g.bucketKey(oneOf(g, someBuckets...)), g.bucketKey("a"), g.bucketKey("a"), g.bucketKey("a")}
		slices.Sort(g.keys)
		g.bulk = 3
	case n < 40:
		g.keys, g.bulk = mixedContenders, 3
	}
}

// anyCommand draws a valid command of any type that the cluster's version has, with its sender.
func (g *generator) anyCommand() *command.Command {
	m, fields := g.model, commandOp().Fields()
	if len(m.window) > 0 && g.chance(4) {
		return oneOf(g, m.window...).c
	}
	if m.roster.Version < roster.Unreleased && g.chance(10) {
		return g.sent(g.change(), auth.System)
	}
	for {
		kind := commandKinds[fields.Get(g.IntN(fields.Len())).Name()]
		if g.IntN(100) >= kind.weight || m.roster.Version < kind.version {
			continue
		}
		g.chooseKeys()
		c := kind.draw(g)
		if put := c.GetPut(); put != nil && !put.IgnoreValue && put.Add == nil {
			put.Value = g.someValue()
		}
		principal := auth.System
		if u := m.users.Users[oneOf(g, "", auth.Root, auth.Root, auth.Root, "alice")]; u != nil && c.GetAuth() == nil {
			principal = auth.ID(u)
		}
		if Check(c) == nil {
			return g.sent(c, principal)
		}
	}
}

// sent gives a command a sender, and perhaps a note and a message id.
func (g *generator) sent(c *command.Command, principal string) *command.Command {
	c = &command.Command{Op: c.Op, IfRevision: c.IfRevision}
	if g.model.roster.Version >= 3 && g.chance(20) {
		c.Note = oneOf(g, "a", "ü\n", strings.Repeat("n", api.MaxNoteBytes))
	}
	id := ""
	if g.chance(40) && c.GetChange() == nil {
		id = fmt.Sprint(principal, "-", g.IntN(1000))
	}
	if _, err := command.Encode(c, id, principal); err != nil {
		panic(err)
	}
	return c
}

// filler is what large values consist of.
var filler = []byte("0123456789abcdef")

// someValue is sometimes about as large as what fits into a retained version's row, or into a chunk.
func (g *generator) someValue() []byte {
	size := g.IntN(12)
	if n := g.IntN(1000); n < 2 {
		size = stored.ChunkBytes - 1 + g.IntN(3)
	} else if n < 100 {
		size = retention.InlineBytes - 1 + g.IntN(3)
	}
	g.value++
	return append(fmt.Append(nil, g.value), bytes.Repeat(filler, size/len(filler)+1)...)[:size]
}

// change upgrades the cluster, and from then on changes an address.
func (g *generator) change() *command.Command {
	change, err := roster.NextVersion(g.model.roster, foundCommand.GetChange().GetFound())
	if err != nil {
		panic(err)
	}
	if g.model.roster.Version == roster.Unreleased {
		change.Change = &command.Change_Update{Update: &command.Member{Id: 1, PeerAddress: fmt.Sprint("n:", g.IntN(9))}}
	}
	return &command.Command{Op: &command.Command_Change{Change: change}}
}

func (g *generator) auth() *command.Command {
	login := func(name string) *kvpb.Login { return &kvpb.Login{Name: name, PasswordHash: g.passwordHash()} }
	grantRole := func(user, role string) *kvpb.AuthChange {
		return &kvpb.AuthChange{Change: &kvpb.AuthChange_GrantRole{GrantRole: &kvpb.UserRole{User: user, Role: role}}}
	}
	name := oneOf(g, auth.Root, "alice")
	if g.model.users.Users[name] == nil {
		role := &kvpb.AuthChange{Change: &kvpb.AuthChange_AddRole{AddRole: &kvpb.NameOnly{Name: name}}}
		changes := []*kvpb.AuthChange{role, {Change: &kvpb.AuthChange_AddUser{AddUser: login(name)}}, grantRole(name, name)}
		if g.model.users.Roles[name] != nil {
			changes = changes[1:]
		}
		return authCommand(changes...)
	}
	may := &kvpb.Permission{Access: kvpb.Permission_READWRITE, Key: []byte(oneOf(g, "/", "a")), RangeEnd: []byte(oneOf(g, "\x00", "b"))}
	return authCommand(oneOf(g,
		enableUsers.GetAuth().Changes[0], enableUsers.GetAuth().Changes[0],
		&kvpb.AuthChange{Change: &kvpb.AuthChange_Disable{Disable: &kvpb.Switch{}}},
		&kvpb.AuthChange{Change: &kvpb.AuthChange_SetLogin{SetLogin: login(name)}},
		&kvpb.AuthChange{Change: &kvpb.AuthChange_DeleteUser{DeleteUser: &kvpb.NameOnly{Name: name}}},
		&kvpb.AuthChange{Change: &kvpb.AuthChange_DeleteRole{DeleteRole: &kvpb.NameOnly{Name: "alice"}}},
		&kvpb.AuthChange{Change: &kvpb.AuthChange_Grant{Grant: &kvpb.RolePermission{Role: "alice", Permission: may}}},
	))
}

// passwordHash has the form of a bcrypt hash.
func (g *generator) passwordHash() []byte { return fmt.Appendf(nil, "$2a$10$%053d", g.IntN(1000)) }

// someMillis is an age limit, or none.
func (g *generator) someMillis() int64 { return oneOf[int64](g, 0, 0, 0, 1000, 2000, 5000) }

func (g *generator) tick() *command.Command {
	t := &command.Tick{ElapsedMillis: max(g.model.elapsed+g.Int64N(4)-1, 0), Renewed: []int64{1 + g.Int64N(4)}}
	for _, id := range slices.Sorted(maps.Keys(g.model.leases)) {
		if g.chance(30) {
			t.Renewed = append(t.Renewed, id)
		}
	}
	return &command.Command{Op: &command.Command_Tick{Tick: t}}
}

func (g *generator) retain() *command.Command {
	versions := oneOf[int64](g, 0, 0, 0, 1, 2, 3, 9)
	return retainCommand(oneOf(g, somePrefixes...), versions, g.someMillis()*min(versions, 1))
}

func (g *generator) bucketSet() *command.Command {
	r := &kvpb.BucketSetRequest{Name: oneOf(g, someBuckets...), Settings: &kvpb.BucketSettings{
		History: oneOf[int64](g, 1, 2, 5, 9), TtlMillis: g.someMillis(), AllowTtl: g.chance(80),
		ExpiryMarkerMillis: g.someMillis(), MarkerMillis: g.someMillis(), MaxValueBytes: oneOf[int64](g, 0, 0, 0, 15),
	}}
	if g.model.roster.Version >= 6 && g.chance(30) {
		r.Settings.MaxBytes = g.someMaxBytes()
	}
	b := g.model.rules[bucketRule(r.Name)]
	r.Update = g.chance(90) == (b != nil)
	if b != nil && g.chance(60) {
		r.Settings.TtlMillis = b.bucket.Settings.TtlMillis
	}
	return &command.Command{Op: &command.Command_BucketSet{BucketSet: r}}
}

func (g *generator) bucketWrite() *command.Command {
	name := oneOf(g, someBuckets...)
	key := g.bucketKey(name)
	r := &kvpb.BucketWriteRequest{Key: []byte(key), Operation: oneOf[kvpb.BucketWriteRequest_Operation](g, 0, 0, 0, 0, 0, 0, 0, 1, 1, 2), HeaderBytes: oneOf[int64](g, 0, 0, 0, 9)}
	r.TtlMillis = oneOf(g, 0, g.someMillis())
	if r.Operation == kvpb.BucketWriteRequest_PUT {
		r.Value, r.TtlMillis = g.someValue(), cmp.Or(r.TtlMillis, oneOf[int64](g, 0, 0, 0, 0, -1))
	}
	if b := g.model.rules[bucketRule(name)]; b != nil && g.chance(25) {
		_, last := g.model.lastEntry(b, key)
		r.ExpectedRevision = new(oneOf(g, last, last, 0, g.rev()))
	}
	if g.withVersion8(30) {
		r.DuplicateId = []byte(oneOf(g, "1", "2"))
	}
	return &command.Command{Op: &command.Command_BucketWrite{BucketWrite: r}}
}

func (g *generator) bucketPurge() *command.Command {
	r := &kvpb.BucketPurgeRequest{Bucket: oneOf(g, someBuckets...), Keep: oneOf[int64](g, 0, 0, 0, 1, 2), Bulk: g.withVersion8(60)}
	r.Filter = oneOf(g, nil, g.filter(r.Bucket))
	if r.Keep == 0 && g.chance(30) {
		r.Before = max(1, g.revision-g.Int64N(30))
	}
	if g.chance(10) {
		r.To = []byte(g.bucketKey(r.Bucket))
	}
	return &command.Command{Op: &command.Command_BucketPurge{BucketPurge: r}}
}

func (g *generator) bucketDelete() *command.Command {
	r := &kvpb.BucketDeleteRequest{Bucket: oneOf(g, someBuckets...), Bulk: g.withVersion8(60)}
	return &command.Command{Op: &command.Command_BucketDelete{BucketDelete: r}}
}

// withVersion8 is chance, for what needs that cluster version.
func (g *generator) withVersion8(percent int) bool {
	return g.model.roster.Version >= 8 && g.chance(percent)
}

func sortedRules(m *model) []ruleName {
	return slices.SortedFunc(maps.Keys(m.rules), func(a, b ruleName) int {
		return cmp.Or(strings.Compare(a.prefix, b.prefix), strings.Compare(fmt.Sprint(a.bucket), fmt.Sprint(b.bucket)))
	})
}
