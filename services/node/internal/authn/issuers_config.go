package authn

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/internal/protocol/unicode15"
)

// issuersMax bounds the entries of --issuers-file.
const issuersMax = 64

// issuerSettings are one entry of --issuers-file.
type issuerSettings struct {
	Name       string `yaml:"name"`
	Issuer     string `yaml:"issuer"`
	Audience   string `yaml:"audience"`
	Claim      string `yaml:"claim"`
	KeysURL    string `yaml:"keys-url"`
	KeysFile   string `yaml:"keys-file"`
	CAFile     string `yaml:"ca-file"`
	BearerFile string `yaml:"bearer-file"`
	// Require has further claims that a token needs, each with its accepted values.
	Require map[string]acceptedValues `yaml:"require"`
}

// validIssuerName allows no colon, so that the users of two issuers never have the same name. An issuer's name is also used as a file
// name.
var validIssuerName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,62}$`)

// readIssuers returns the entries of a file, with paths resolved against its directory, and their digest.
func readIssuers(path string) (all []issuerSettings, digest string, err error) {
	text, err := input.ReadTextFile(path)
	if err != nil {
		return nil, "", err
	}
	if all, err = parseIssuers(text); err != nil {
		return nil, "", err
	}
	digest = digestOfIssuers(all)
	for i := range all {
		for _, file := range []*string{&all[i].KeysFile, &all[i].CAFile, &all[i].BearerFile} {
			if *file != "" && !filepath.IsAbs(*file) {
				*file = filepath.Join(filepath.Dir(path), *file)
			}
		}
	}
	return all, digest, nil
}

// parseIssuers returns the entries in the order of their names. An empty text has none.
func parseIssuers(text []byte) ([]issuerSettings, error) {
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	var all []issuerSettings
	switch err := decoder.Decode(&all); {
	case errors.Is(err, io.EOF):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("want a YAML list whose entries have name, issuer and audience, and optionally claim, require, keys-url, keys-file, ca-file and bearer-file: %w", err)
	case len(all) > issuersMax:
		return nil, fmt.Errorf("the file lists %d issuers, more than %d", len(all), issuersMax)
	}
	var more any
	if err := decoder.Decode(&more); more != nil || (err != nil && !errors.Is(err, io.EOF)) {
		return nil, errors.New("the file has several YAML documents: want one list of all issuers")
	}
	for i := range all {
		s := &all[i]
		s.Claim = cmp.Or(s.Claim, "sub")
		if err := cmp.Or(s.check(all[:i]), s.checkRequire(), s.checkOwner()); err != nil {
			return nil, fmt.Errorf("entry %d: %w", i+1, err)
		}
	}
	slices.SortFunc(all, func(a, b issuerSettings) int { return cmp.Compare(a.Name, b.Name) })
	return all, nil
}

func (s *issuerSettings) check(earlier []issuerSettings) error {
	switch {
	case !validIssuerName.MatchString(s.Name):
		return fmt.Errorf("name %q: want up to 63 lower-case letters, digits, dots, hyphens and underscores, beginning with a letter or digit", s.Name)
	case s.Issuer == "":
		return errors.New("issuer is missing: want the iss claim of the tokens")
	case s.Issuer == ownIssuer:
		return fmt.Errorf("issuer %q is reserved for the nodes' own tokens", ownIssuer)
	case s.Audience == "":
		return errors.New("audience is missing: without one, tokens that are meant for other services would be accepted")
	case slices.ContainsFunc(earlier, func(e issuerSettings) bool { return e.Name == s.Name || e.Issuer == s.Issuer }):
		return fmt.Errorf("an earlier entry has the name %q or the issuer %q", s.Name, s.Issuer)
	case s.KeysFile != "" && s.KeysURL+s.CAFile+s.BearerFile != "":
		return errors.New("keys-file cannot be combined with keys-url, ca-file or bearer-file")
	case s.KeysFile != "":
		return nil
	}
	address, err := url.Parse(s.address())
	if err == nil {
		err = checkIssuerAddress(address)
	}
	switch {
	case err == nil:
		return nil
	case s.KeysURL != "":
		return fmt.Errorf("keys-url: %w", err)
	}
	return fmt.Errorf("issuer: %w; or set keys-url or keys-file", err)
}

// address is the configured URL from which the keys are fetched or discovered.
func (s *issuerSettings) address() string { return cmp.Or(s.KeysURL, s.Issuer) }

// checkIssuerAddress refuses addresses at which others on the network could substitute their keys.
func checkIssuerAddress(u *url.URL) error {
	ip, _ := netip.ParseAddr(u.Hostname()) // a host name gives the zero address
	switch {
	case u.User != nil:
		return errors.New("the URL contains credentials: use bearer-file")
	case u.Scheme == "https" && u.Hostname() != "", u.Scheme == "http" && (ip.IsLoopback() || u.Hostname() == "localhost"):
		return nil
	}
	return fmt.Errorf("%.200q is not an https URL", u.String())
}

// digestOfIssuers returns a hash of the entries that does not depend on the file's comments, layout or order. It is empty if there are
// no issuers.
func digestOfIssuers(sorted []issuerSettings) string {
	if len(sorted) == 0 {
		return ""
	}
	// The hashed text must not change, because nodes of different releases compare their digests.
	var entries []string
	for _, s := range sorted {
		entry := fmt.Sprintf("{%q %q %q %q %q %q %q %q}", s.Name, s.Issuer, s.Audience, s.Claim, s.KeysURL, s.KeysFile, s.CAFile, s.BearerFile)
		if len(s.Require) > 0 {
			entry += fmt.Sprintf("%q", s.Require)
		}
		entries = append(entries, unicode15.Escape(entry))
	}
	sum := sha256.Sum256(fmt.Append(nil, entries))
	return hex.EncodeToString(sum[:8])
}
