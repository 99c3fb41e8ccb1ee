package segments

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/backups/encryption"
)

const (
	// A chain has thousands of small segments, so up to readAhead segments are downloaded concurrently. Only segments of at most
	// readAheadBytes are downloaded ahead.
	readAhead      = 16
	readAheadBytes = 1 << 20
)

// Pages returns the pages of a chain up to a moment. Damage after that moment is not an error.
// The caller must cancel ctx when it has finished, which ends the downloads that run ahead.
func (c *Catalog) Pages(ctx context.Context, chain *Chain, ids encryption.Identities, until backup.Until) (*backup.Pages, error) {
	if chain.first == nil || (chain.Damage != nil && until.Revision == 0 && until.Time.IsZero()) {
		return nil, chain.Damage
	}
	r := &reader{Catalog: c, ctx: ctx, ids: ids, encrypted: chain.Encrypted(), previous: chain.first, end: chain.end, fetching: map[int64]chan fetched{}}
	parts := []backup.Part{{Name: c.store.Path(chain.base), Open: r.openBase}}
	for number := chain.start + 1; number <= chain.end; number++ {
		name := segmentName(number)
		parts = append(parts, backup.Part{Name: c.store.Path(name), Open: func() (io.ReadCloser, error) { return r.openSegment(number) }})
		_, listed := c.sizes[name]
		if !listed {
			break // opening this part reports the damage, if the restore gets that far
		}
	}
	return backup.OpenParts(parts, until), nil
}

// reader opens the payloads of a chain in their order.
type reader struct {
	*Catalog
	ctx context.Context
	ids encryption.Identities
	// encrypted is what the chain's first header says. Every payload must then be encrypted.
	encrypted bool
	// previous is the header of the last opened segment, whose hash the next header must have.
	previous *header
	// end is the number of the chain's last segment.
	end int64
	// fetching has the downloads of segments that are not opened yet, at most readAhead.
	fetching map[int64]chan fetched
}

type fetched struct {
	data []byte
	err  error
}

func (r *reader) openBase() (io.ReadCloser, error) {
	object, err := r.store.Open(r.ctx, r.previous.Base)
	if err != nil {
		return nil, err
	}
	return r.payload(r.previous, object, object)
}

func (r *reader) openSegment(number int64) (io.ReadCloser, error) {
	object, err := r.fetch(number)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, damaged("the segment is missing")
	} else if err != nil {
		return nil, err
	}
	h, rest, err := parseHeader(object, number)
	if err == nil && h.Previous != checksum(r.previous.line) {
		err = damaged("it does not continue the previous segment: one of them was changed, or belongs to another backup")
	}
	if err != nil {
		return nil, errors.Join(err, object.Close())
	}
	r.previous = h
	return r.payload(h, rest, object)
}

// fetch opens a segment, and starts to download the next ones.
func (r *reader) fetch(number int64) (io.ReadCloser, error) {
	for n := number; n < number+readAhead && n <= r.end; n++ {
		size, listed := r.sizes[segmentName(n)]
		if listed && size <= readAheadBytes && r.fetching[n] == nil {
			done := make(chan fetched, 1)
			r.fetching[n] = done
			go func() { done <- r.download(n) }()
		}
	}
	done := r.fetching[number]
	if done == nil {
		return r.store.Open(r.ctx, segmentName(number))
	}
	delete(r.fetching, number)
	f := <-done
	return io.NopCloser(bytes.NewReader(f.data)), f.err
}

func (r *reader) download(number int64) (f fetched) {
	object, err := r.store.Open(r.ctx, segmentName(number))
	if err != nil {
		return fetched{err: err}
	}
	defer object.Close()
	f.data, f.err = io.ReadAll(io.LimitReader(object, readAheadBytes+1))
	return f
}

// payload returns a reader that verifies and decrypts the payload that h describes. A small payload is verified before any of it
// is used. A restore that ends in the middle of a large payload relies on the checksums of the pages.
func (r *reader) payload(h *header, stored io.Reader, object io.Closer) (_ io.ReadCloser, err error) {
	stored = &verifying{r: stored, header: h, sum: sha256.New()}
	if h.Bytes <= readAheadBytes {
		var data []byte
		data, err = io.ReadAll(stored)
		stored = bytes.NewReader(data)
	}
	if err == nil {
		stored, err = r.decrypt(stored)
	}
	if err != nil {
		return nil, errors.Join(err, object.Close())
	}
	return struct {
		io.Reader
		io.Closer
	}{stored, object}, nil
}

// decrypt decrypts a payload. It refuses plaintext in an encrypted chain, so that Chain.Encrypted holds for every page of the
// chain.
func (r *reader) decrypt(stored io.Reader) (io.Reader, error) {
	buffered := bufio.NewReader(stored)
	encrypted, err := encryption.IsEncrypted(buffered)
	if err != nil {
		return nil, err
	}
	if r.encrypted && !encrypted {
		return nil, damaged("it is not encrypted, unlike the chain that it belongs to")
	}
	return r.ids.Decrypt(buffered)
}

// verifying is a reader that fails if a payload's size or checksum differs from that in its header.
type verifying struct {
	r      io.Reader
	header *header
	sum    hash.Hash
	read   int64
}

func (v *verifying) Read(p []byte) (int, error) {
	n, err := v.r.Read(p)
	v.sum.Write(p[:n])
	v.read += int64(n)
	switch {
	case v.read > v.header.Bytes:
		return 0, damaged("it is longer than the %d bytes that were written", v.header.Bytes)
	case err == io.EOF && v.read < v.header.Bytes:
		return 0, damaged("it is truncated: it has %d of %d bytes", v.read, v.header.Bytes)
	case err == io.EOF && fmt.Sprintf("%x", v.sum.Sum(nil)) != v.header.SHA256:
		return 0, damaged("its checksum does not match: it was changed or swapped")
	}
	return n, err
}
