// Package policy describes and compares the rules that nodes, gateways and fan-outs take from their own flags and files. Where
// the programs' rules differ, the least strict program decides which clients are admitted.
//
// Each program announces its policy to the nodes. Compare finds what differs or is not in effect, for
// kvorum status, the console, and the nodes' logs and metrics. The comparison never changes who is admitted.
// Gateways and fan-outs store nothing, so they also fetch the nodes' revocation lists: see FetchRevocations.
//
// To compare another setting, add a row to rules, and have the programs report it with Set.
//
// CAs, revocation lists and issuers are not replicated, because a node needs them before it can reach the others. A program whose
// policy differs is only reported, because refusing it would stop every rolling change.
package policy

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/unicode15"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// The kinds of programs.
const (
	Node    = "node"
	Gateway = "gateway"
	FanOut  = "fan-out"
)

var started = time.Now()

// New returns a policy of this process, without settings.
func New(kind, name string, mayDiffer []string) *kvpb.Policy {
	return &kvpb.Policy{Kind: kind, Name: printable(name, valueBytesMax), StartedMillis: started.UnixMilli(), MayDiffer: slices.Compact(slices.Sorted(slices.Values(mayDiffer)))}
}

// Set adds a setting's value to the policy p. An empty value means that the setting is not set.
func Set(p *kvpb.Policy, setting, value string) {
	if printable(value, valueBytesMax) != value {
		value = Digest(value)
	}
	p.Settings = append(p.Settings, &kvpb.PolicySetting{Name: setting, Value: value})
}

// SetIf adds a setting to the policy p, but records only whether it is set, and not its value.
func SetIf(p *kvpb.Policy, setting string, set bool) {
	value := ""
	if set {
		value = "true"
	}
	Set(p, setting, value)
}

// AddProblem reports that a setting is unsafe or not in effect. summary is a clause that can be
// followed by "on node-1", and detail has sentences.
func AddProblem(p *kvpb.Policy, setting, summary, detail string) {
	if len(p.Problems) < problemsMax {
		p.Problems = append(p.Problems, &kvpb.PolicyProblem{Setting: setting, Summary: printable(summary, valueBytesMax), Detail: printable(detail, detailBytesMax)})
	}
}

// Digest identifies a set of texts. It is empty for none.
func Digest(texts ...string) string {
	if len(texts) == 0 {
		return ""
	}
	sum := sha256.Sum256([]byte(strings.Join(slices.Compact(slices.Sorted(slices.Values(texts))), "\x00")))
	return hex.EncodeToString(sum[:8])
}

// printable returns the beginning of a text, without anything that a terminal would interpret. Programs of different releases
// compare and check its results.
func printable(text string, bytesMax int) string {
	return strings.Map(func(r rune) rune {
		if !unicode15.IsPrint(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(text[:min(len(text), bytesMax)], ""))
}

// Check refuses a policy that exceeds the limits, or that is unsafe to print.
func Check(p *kvpb.Policy) error {
	if proto.Size(p) > policyBytesMax || len(p.Cas) > casMax || len(p.Problems) > problemsMax || max(len(p.Settings), len(p.MayDiffer)) > settingsMax {
		return api.Errorf(api.KindTooLarge, "the policy has more than %d bytes, %d CAs, %d problems or %d settings", policyBytesMax, casMax, problemsMax, settingsMax)
	}
	texts := []string{p.Name}
	for _, s := range p.Settings {
		texts = append(texts, s.Value)
	}
	for _, ca := range p.Cas {
		texts = append(texts, ca.Id, ca.Name, ca.CrlNumber)
	}
	for _, problem := range p.Problems {
		texts = append(texts, problem.Setting, problem.Summary, problem.Detail)
	}
	if p.Name == "" || slices.ContainsFunc(texts, func(text string) bool { return printable(text, detailBytesMax) != text }) {
		return api.Errorf(api.KindBadRequest, "the policy needs a name, and texts of at most %d bytes without control characters", detailBytesMax)
	}
	return nil
}

// protectedListener is reported like a setting, but is not compared: programs may listen where they like.
const protectedListener = "protected-listener"

// SetProtected records whether a program has a listener beyond loopback to which protected mode applies.
func SetProtected(p *kvpb.Policy, has bool) { SetIf(p, protectedListener, has) }

// Protected returns the labels of the programs that have such a listener.
func Protected(all []*kvpb.Policy) (labels []string) {
	for _, p := range all {
		if valueOf(p, protectedListener) != "" {
			labels = append(labels, Label(p))
		}
	}
	return labels
}

// Label names a program in a sentence.
func Label(p *kvpb.Policy) string {
	if p.Kind == Node {
		return p.Name
	}
	return p.Kind + " " + p.Name
}
