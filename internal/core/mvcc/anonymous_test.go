package mvcc

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
)

// A user's write is repeated anonymously, after the last user was deleted. Entries of earlier cluster versions keep their meaning.
func TestRepeatAfterTheLastUserIsDeleted(t *testing.T) {
	const since = uint32(capability.AnonymousRepeats)
	for version, duplicate := range map[uint32]bool{since - 1: false, since: true} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			f := fixtureAt(t, version)
			write := func(principal string) *command.Command {
				c := putCommand("k", []byte("v"))
				c.MsgId, c.RequestHash, c.Principal = "id", []byte("hash"), principal
				return c
			}
			f.script(`auth {changes {add_user {name: "alice"}}}`)
			f.do(write(auth.ID(f.auth.Users["alice"])))
			f.script(`auth {changes {delete_user {name: "alice"}}}`)

			_, found, err := f.Recall(write(auth.Anonymous))
			must(t, err)
			if found != duplicate {
				t.Errorf("the id is found: %t, want %t", found, duplicate)
			}
			if res := f.try(write(auth.Anonymous))[0]; res.Duplicate != duplicate {
				t.Errorf("the repeat is a duplicate: %t, want %t", res.Duplicate, duplicate)
			}
		})
	}
}
