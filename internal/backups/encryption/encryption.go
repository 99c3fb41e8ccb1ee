// Package encryption encrypts backups with age (https://age-encryption.org), for X25519 and
// post-quantum hybrid keys. Its errors never quote a private key.
package encryption

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"filippo.io/age"
	"filippo.io/age/armor"

	"github.com/kvorum/kvorum/internal/input"
)

var (
	// ErrNoIdentity means that the data is encrypted, and no private key was given.
	ErrNoIdentity = errors.New("the backup is encrypted: specify the file with its private key with --identity")
	// ErrWrongIdentity means that the data is encrypted to other keys.
	ErrWrongIdentity = errors.New("the backup is not encrypted to any key of --identity")
	// ErrCorrupt means that the data does not decrypt.
	ErrCorrupt = errors.New("the encrypted backup is corrupt or truncated")
)

const (
	magic        = "age-encryption.org/"
	secretPrefix = "AGE-SECRET-KEY-"
)

// Recipients are public keys. Without any, nothing is encrypted.
type Recipients []age.Recipient

// ParseRecipients parses the given public keys, and the given files, which have one public key on each line.
func ParseRecipients(keys, files []string) (all Recipients, err error) {
	for _, key := range keys {
		if all, err = all.with("--encrypt-to", key); err != nil {
			return nil, err
		}
	}
	for _, file := range files {
		text, err := readFile("--recipients-file", file)
		if err != nil {
			return nil, err
		}
		if all, err = all.with("--recipients-file "+file, text); err != nil {
			return nil, err
		}
	}
	if _, err := all.Encrypt(io.Discard); err != nil { // fails, for example, for a mix of X25519 and post-quantum keys
		return nil, err
	}
	return all, nil
}

func (r Recipients) with(source, text string) (Recipients, error) {
	if strings.Contains(strings.ToUpper(text), secretPrefix) {
		return nil, fmt.Errorf("%s: this is a private key: specify its public key, which `age-keygen -y FILE` prints", source)
	}
	more, err := age.ParseRecipients(strings.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("%s: want a public key of age, which begins with age1: %w", source, err)
	}
	return append(r, more...), nil
}

func readFile(flag, path string) (string, error) {
	if strings.Contains(strings.ToUpper(path), secretPrefix) {
		return "", fmt.Errorf("%s takes the name of a file, not a key", flag)
	}
	text, err := input.ReadTextFile(path)
	if err != nil {
		return "", fmt.Errorf("%s: %w", flag, err)
	}
	return string(text), nil
}

// Fingerprint identifies the set of keys without revealing them. It is empty for none.
func (r Recipients) Fingerprint() string {
	if len(r) == 0 {
		return ""
	}
	keys := make([]string, len(r))
	for i, key := range r {
		keys[i] = fmt.Sprintln(key)
	}
	slices.Sort(keys)
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(slices.Compact(keys), ""))))
}

// Encrypt returns a writer that encrypts to w. Its Close ends the data, and does not close w.
func (r Recipients) Encrypt(w io.Writer) (io.WriteCloser, error) {
	if len(r) == 0 {
		return plaintext{w}, nil
	}
	return age.Encrypt(w, r...)
}

type plaintext struct{ io.Writer }

func (plaintext) Close() error { return nil }

// Identities are private keys.
type Identities []age.Identity

// ReadIdentities reads files as age-keygen writes them.
func ReadIdentities(files []string) (all Identities, err error) {
	for _, file := range files {
		text, err := readFile("--identity", file)
		if err != nil {
			return nil, err
		}
		more, err := age.ParseIdentities(strings.NewReader(text))
		if err != nil {
			return nil, fmt.Errorf("--identity %s: want a file from age-keygen, without a passphrase: %w", file, err)
		}
		all = append(all, more...)
	}
	return all, nil
}

// IsEncrypted reports whether the next bytes of r are the start of a file encrypted with age. It consumes no bytes, and returns
// an error only if reading fails.
func IsEncrypted(r *bufio.Reader) (bool, error) {
	header, err := r.Peek(len(armor.Header))
	if err != nil && err != io.EOF {
		return false, err
	}
	return string(header) == armor.Header || bytes.HasPrefix(header, []byte(magic)), nil
}

// Decrypt returns the plaintext of r, or its contents if they are not encrypted. Errors of r are
// passed on unchanged.
func (ids Identities) Decrypt(r io.Reader) (io.Reader, error) {
	source := &errorReader{r: r}
	buffered := bufio.NewReader(source)
	header, _ := buffered.Peek(len(armor.Header)) // source repeats a read error at the next read
	var encrypted io.Reader = buffered
	switch {
	case string(header) == armor.Header:
		encrypted = armor.NewReader(buffered)
	case !bytes.HasPrefix(header, []byte(magic)):
		return buffered, nil
	}
	if len(ids) == 0 {
		return nil, ErrNoIdentity
	}
	plain, err := age.Decrypt(encrypted, ids...)
	if _, wrong := errors.AsType[*age.NoIdentityMatchError](err); wrong {
		return nil, ErrWrongIdentity
	} else if err != nil {
		return nil, source.explain(err)
	}
	return decrypting{plain, source}, nil
}

// errorReader remembers and repeats the first error of a reader.
type errorReader struct {
	r   io.Reader
	err error
}

func (e *errorReader) Read(p []byte) (n int, err error) {
	if e.err == nil {
		n, e.err = e.r.Read(p)
	}
	return n, e.err
}

// explain returns the underlying reader's error if reading has failed. Otherwise it reports err as ErrCorrupt.
func (e *errorReader) explain(err error) error {
	if e.err != nil && e.err != io.EOF {
		return e.err
	}
	return fmt.Errorf("%w: %s", ErrCorrupt, err.Error())
}

type decrypting struct {
	plain  io.Reader
	source *errorReader
}

func (d decrypting) Read(p []byte) (int, error) {
	n, err := d.plain.Read(p)
	if err != nil && err != io.EOF {
		err = d.source.explain(err)
	}
	return n, err
}
