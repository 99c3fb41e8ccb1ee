package policy

import (
	"fmt"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// RevocationsSubject is where a node answers fan-outs with RevocationsPage, in the client bus's internal account.
func RevocationsSubject(node string) string { return Subject + ".revocations." + node }

// RevocationsPage returns a part of a node's revocation lists that fits a reply of replyBytes, even in JSON.
// source is nil without TLS.
func RevocationsPage(source *certs.Source, ask *kvpb.RevocationsPage, replyBytes int) *kvpb.RevocationsPage {
	if source == nil {
		return &kvpb.RevocationsPage{}
	}
	text, digest := source.Revocations()
	page := &kvpb.RevocationsPage{Digest: digest}
	if ask.Digest == digest {
		page.Offset = min(ask.Offset, uint64(len(text)))
	}
	rest := text[page.Offset:]
	page.Data = rest[:min(len(rest), pageBytesMax, replyBytes/2)]
	return page
}

// FetchRevocations fetches a node's certificate revocation lists, and merges them with the lists of source. That way, a program
// that restarts with an older list, or without one, does not accept a revoked certificate again. Only lists that a CA of source
// has signed are merged. No request is sent if source is nil or has no CA.
func FetchRevocations(source *certs.Source, ask func(*kvpb.RevocationsPage) (*kvpb.RevocationsPage, error)) error {
	if source == nil || source.Trust().Files.CA == "" {
		return nil
	}
	// Ask for the bytes after the end of the program's own revocation lists, so that a node with the same lists sends no data.
	text, own := source.Revocations()
	for digest := own; len(text) <= revocationsBytesMax; {
		page, err := ask(&kvpb.RevocationsPage{Digest: digest, Offset: uint64(len(text))})
		if err != nil {
			return err
		}
		if page.GetDigest() == own {
			return nil
		}
		if page.GetDigest() != digest {
			text, digest = nil, page.GetDigest()
		}
		if len(page.GetData()) == 0 {
			return source.MergeRevocations(text)
		}
		text = append(text, page.Data...)
	}
	return fmt.Errorf("the node's revocation lists have more than %d MiB", revocationsBytesMax>>20)
}
