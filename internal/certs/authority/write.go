package authority

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/system/atomicfile"
)

// writePair writes a key and its certificate. Without force, it writes neither if one of the files exists.
func writePair(files certs.Files, key crypto.Signer, chain []*x509.Certificate, force bool) error {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	if _, err := os.Lstat(files.Cert); !force && err == nil {
		return exists(files.Cert)
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	if err := write(files.Key, text, 0o600, force); err != nil {
		return err
	}
	err = write(files.Cert, encode(chain), 0o644, force)
	if err != nil && !force {
		os.Remove(files.Key)
	}
	return err
}

func encode(chain []*x509.Certificate) []byte {
	var text bytes.Buffer
	for _, c := range chain {
		_ = pem.Encode(&text, &pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}) // writing to a buffer cannot fail
	}
	return text.Bytes()
}

func exists(path string) error {
	return fmt.Errorf("%s already exists: use --force to replace it", path)
}

// write creates a file atomically and durably.
func write(path string, text []byte, mode fs.FileMode, force bool) error {
	f, err := atomicfile.Create(path)
	if err != nil {
		return err
	}
	defer f.Abandon()
	_, err = f.Write(text)
	if err = errors.Join(err, f.Chmod(mode)); err == nil {
		err = f.Commit(force)
	}
	if !force && errors.Is(err, fs.ErrExist) {
		return exists(path)
	}
	return err
}
