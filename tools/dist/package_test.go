package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"testing"
)

// Administrators edit these files. If the package's version changes too, dpkg stops the upgrade with a question.
func TestConfigurationFilesNeverChange(t *testing.T) {
	released := map[string]string{
		"kvorum-node":    "dfc23224ae32b3a40fc3cedd3f790cd027b70ddd5673436b4d6e298970c4eece",
		"kvorum-watch":   "766df551b31999ab07872d56359fb23895f4e0fa68acc5fd098ff58d3fffca20",
		"kvorum-etcd":    "aa86114588bbaeffc9ba36f9e35eed3db0728671410d5d5688465050dd91b2fb",
		"kvorum-console": "f00fee9da677af90145556800b18ca1ab19ac24b68c64e62f34e9a5d7bc55077",
	}
	for _, name := range services {
		path := "../../deploy/systemd/" + name[len("kvorum-"):] + ".conf"
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if fmt.Sprintf("%x", sha256.Sum256(text)) != released[name] {
			t.Errorf("%s differs from that of 0.10.0: undo the change, and describe the setting in the manual", path)
		}
	}
}
