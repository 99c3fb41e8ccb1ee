package policy

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Finding is a rule that one program does not enforce as intended.
type Finding struct {
	Program string // as Label returns it
	Setting string
	// Summary is a clause that can be followed by "on" and the program's name, such as "TLS is off".
	Summary string
	// Detail has the evidence and the next step, in sentences.
	Detail string
	// Differs is set if the finding comes from a comparison with other programs. Otherwise the program has reported it itself.
	Differs bool
}

// Compare returns the problems that the programs have reported themselves, followed by the differences between their settings. A
// program is left out of the comparison of a setting if it does not report the setting, or lists it in --may-differ.
func Compare(all []*kvpb.Policy) (findings []Finding) {
	all = slices.SortedFunc(slices.Values(all), func(a, b *kvpb.Policy) int {
		return cmp.Or(cmp.Compare(b.Kind, a.Kind), cmp.Compare(a.Name, b.Name)) // nodes first
	})
	for _, p := range all {
		for _, problem := range p.Problems {
			findings = append(findings, Finding{Label(p), problem.Setting, problem.Summary, problem.Detail, false})
		}
	}
	for _, r := range rules {
		reported := r.setting
		if reported == CRLFile { // revocations are reported with their CAs
			reported = CAFile
		}
		compared := only(all, func(p *kvpb.Policy) bool { return find(p, reported) != nil && !slices.Contains(p.MayDiffer, r.setting) })
		for _, p := range compared {
			if d := r.check(r.setting, p, compared); d != nil {
				findings = append(findings, Finding{Label(p), r.setting, d.summary, d.detail, true})
			}
		}
	}
	return findings
}

func only(all []*kvpb.Policy, keep func(*kvpb.Policy) bool) []*kvpb.Policy {
	return slices.DeleteFunc(slices.Clone(all), func(p *kvpb.Policy) bool { return !keep(p) })
}

func ofKind(all []*kvpb.Policy, kind string) []*kvpb.Policy {
	return only(all, func(p *kvpb.Policy) bool { return p.Kind == kind })
}

func find(p *kvpb.Policy, setting string) *kvpb.PolicySetting {
	for _, s := range p.Settings {
		if s.Name == setting {
			return s
		}
	}
	return nil
}

func valueOf(p *kvpb.Policy, setting string) string { return find(p, setting).GetValue() }

// typical returns a program that has the most common value of a setting, or nil if all is empty. In a tie, a set value wins over
// an unset one, then a voter over a standby, and then the program that has run longest.
func typical(all []*kvpb.Policy, setting string) *kvpb.Policy {
	if len(all) == 0 {
		return nil
	}
	counts := map[string]int{}
	for _, p := range all {
		counts[valueOf(p, setting)]++
	}
	rank := func(p *kvpb.Policy) int {
		value := valueOf(p, setting)
		rank := 4 * counts[value]
		if value != "" {
			rank += 2
		}
		if !p.Standby {
			rank++
		}
		return rank
	}
	return slices.MaxFunc(all, func(a, b *kvpb.Policy) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(b.StartedMillis, a.StartedMillis))
	})
}
