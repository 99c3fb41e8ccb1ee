package kvorumtest

import (
	"testing"

	"golang.org/x/crypto/bcrypt"
)

func TestPasswordsAreCheapToCheck(t *testing.T) {
	c := &Cluster{t: t}
	User("alice", "secret")(c)
	if cost, err := bcrypt.Cost(c.users[0].GetAddUser().GetPasswordHash()); cost != bcrypt.MinCost {
		t.Errorf("cost %d, %v", cost, err)
	}
}
