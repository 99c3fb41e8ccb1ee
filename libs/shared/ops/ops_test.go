package ops

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestEveryRequestHasARow(t *testing.T) {
	found := 0
	protoregistry.GlobalTypes.RangeMessages(func(m protoreflect.MessageType) bool {
		name := string(m.Descriptor().FullName())
		if strings.HasPrefix(name, "kvorum.v1.") && strings.HasSuffix(name, "Request") {
			found++
			if !slices.ContainsFunc(All, func(op Op) bool { return op.Request.ProtoReflect().Type() == m }) {
				t.Errorf("%s has no row in table.go", name)
			}
		}
		return true
	})
	if found == 0 {
		t.Error("no request is registered")
	}
}

func TestRowsAreConsistent(t *testing.T) {
	names := map[string]bool{}
	for _, op := range All {
		for problem, found := range map[string]bool{
			"has the name of another":                  names[op.Name],
			"has an effect, but not on the leader":     op.Has(Write|Once) && !op.Has(Leader) && op.Name != "disconnect", // which changes no state
			"is both Write and Once":                   op.Has(Write) && op.Has(Once),
			"is batched, but nodes refuse it in one":   op.Has(Batched) && op.Has(Waits|Separate|Fanout),
			"differs from another row of its request":  (op.Traits^Of(op.Request))&(Write|Once|Quick|EmptyBody) != 0,
			"is answered by the leader and by another": op.Has(Leader) && op.Has(Separate|Fanout),
		} {
			if found {
				t.Errorf("%s %s", op.Name, problem)
			}
		}
		names[op.Name] = true
	}
}

func TestFind(t *testing.T) {
	want := map[string]string{"": "", "kv.get.": "", "kv.get": "", "kv.list.": "", "kv.lists": "", "kv.range.x": "", "kv.txns": ""}
	for _, op := range All {
		for _, pattern := range op.Patterns() {
			want[strings.Replace(pattern, ">", "a.b", 1)] = op.Name
		}
	}
	for subject, name := range want {
		if got := Find(subject).Name; got != name {
			t.Errorf("%q belongs to %q, want %q", subject, got, name)
		}
	}
}

func TestEverySubjectIsDocumented(t *testing.T) {
	paths, _ := filepath.Glob("../../api/*.md")
	var all strings.Builder
	for _, path := range paths {
		text := must.ReadFile(t, path)
		all.Write(text)
	}
	for _, op := range All {
		if !strings.Contains(all.String(), op.Subject) {
			t.Errorf("no document in libs/api mentions %s", op.Subject)
		}
	}
}
