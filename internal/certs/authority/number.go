package authority

import (
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"os"
	"path/filepath"
	"strings"

	"github.com/kvorum/kvorum/internal/input"
)

// numberName is the file by which Revoke notices that a revocation list was lost. It has one line: the number of the last list
// that Revoke has written, and a digest of the CA's key.
const numberName = "crl.number"

func (a *Authority) keyDigest() string {
	return fmt.Sprintf("%x", sha256.Sum256(a.cert.RawSubjectPublicKeyInfo))
}

func (a *Authority) recordNumber(number *big.Int) error {
	return write(filepath.Join(a.dir, numberName), fmt.Appendln(nil, number, a.keyDigest()), 0o644, true)
}

// highestNumber returns the highest number among the revocation lists that this CA has signed, and whether there is any such
// list.
func (a *Authority) highestNumber(lists []*x509.RevocationList) (highest *big.Int, found bool) {
	highest = new(big.Int)
	for _, list := range lists {
		if list.CheckSignatureFrom(a.cert) != nil {
			continue
		}
		found = true
		if list.Number != nil && list.Number.Cmp(highest) > 0 {
			highest.Set(list.Number)
		}
	}
	return highest, found
}

// nextNumber returns the number for a new revocation list that follows the given lists. It fails if Revoke has written a later
// list that is not among them.
func (a *Authority) nextNumber(lists []*x509.RevocationList) (*big.Int, error) {
	highest, _ := a.highestNumber(lists)
	next, path := new(big.Int).Add(highest, big.NewInt(1)), filepath.Join(a.dir, numberName)
	text, err := input.ReadTextFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return next, nil
	}
	if err != nil {
		return nil, err
	}
	digits, key, _ := strings.Cut(strings.TrimSpace(string(text)), " ")
	switch last, ok := new(big.Int).SetString(digits, 10); {
	case !ok || len(key) != len(a.keyDigest()):
		return nil, fmt.Errorf("%s is corrupt: check that %s is the current list, and delete %[1]s", path, crlName)
	case key == a.keyDigest() && last.Cmp(highest) > 0:
		return nil, fmt.Errorf("the last revocation list, number %d, is no longer in %s, and a new one would lack its entries: "+
			"pass a node's copy with --crl-file, or delete %s to do without it", last, a.dir, path)
	}
	return next, nil
}

// HasRevocationList reports whether the CA already has a revocation list, which Revoke would extend.
func (a *Authority) HasRevocationList() (bool, error) {
	entries, err := os.ReadDir(a.dir)
	if err != nil {
		return false, err
	}
	lists, err := a.lists(entries)
	_, found := a.highestNumber(lists)
	return found, err
}
