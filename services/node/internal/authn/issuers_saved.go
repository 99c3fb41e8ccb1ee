package authn

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/kvorum/kvorum/internal/system/atomicfile"
)

// savedKeysDir, in the data directory, has a file NAME.json for each issuer whose keys were fetched.
const savedKeysDir = "issuer-keys"

// savedKeys is the content of a file in savedKeysDir: a JSON Web Key Set that also says where and when it was fetched.
type savedKeys struct {
	Issuer  string            `json:"issuer"`
	KeysURL string            `json:"keys_url,omitempty"`
	Fetched time.Time         `json:"fetched"`
	Keys    []jose.JSONWebKey `json:"keys"`
}

func (i *issuer) savedPath() string { return filepath.Join(i.dir, i.Name+".json") }

// load returns the saved keys, or none if they were fetched for other settings.
func (i *issuer) load() (issuerKeys, error) {
	text, err := os.ReadFile(i.savedPath())
	if errors.Is(err, fs.ErrNotExist) {
		return issuerKeys{}, nil
	}
	var saved savedKeys
	if err == nil {
		err = json.Unmarshal(text, &saved)
	}
	if err != nil || saved.Issuer != i.Issuer || saved.KeysURL != i.KeysURL {
		return issuerKeys{}, err
	}
	return issuerKeys{all: saved.Keys, fetched: saved.Fetched}, nil
}

// save replaces the issuer's saved keys. If that fails and the existing file has different keys, save removes the file, so that a
// restart does not bring back a withdrawn key.
func (i *issuer) save(k issuerKeys) error {
	text, err := json.Marshal(savedKeys{i.Issuer, i.KeysURL, k.fetched, k.all})
	if err == nil {
		err = os.MkdirAll(i.dir, 0o700)
	}
	if err == nil {
		err = atomicfile.Replace(i.savedPath(), text)
	}
	if err == nil {
		return nil
	}
	if old, _ := i.load(); old.all != nil && !sameKeys(old.all, k.all) {
		err = errors.Join(err, os.Remove(i.savedPath()))
	}
	return err
}

func sameKeys(a, b []jose.JSONWebKey) bool {
	textA, errA := json.Marshal(a)
	textB, errB := json.Marshal(b)
	return errA == nil && errB == nil && bytes.Equal(textA, textB)
}

// removeSavedKeys removes the saved keys of all issuers that are not in keep.
func removeSavedKeys(dir string, keep map[string]*issuer) error {
	wanted := map[string]bool{}
	for _, i := range keep {
		wanted[i.savedPath()] = i.KeysFile == ""
	}
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if path := filepath.Join(dir, e.Name()); filepath.Ext(path) == ".json" && !wanted[path] {
			err = errors.Join(err, os.Remove(path))
		}
	}
	return err
}
