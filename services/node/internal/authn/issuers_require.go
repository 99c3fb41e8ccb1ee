package authn

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"go.yaml.in/yaml/v3"
)

// acceptedValues is the sorted list of the values that a required claim may have.
type acceptedValues []string

// UnmarshalYAML reads one value or a list. Numbers and booleans are kept as the text in the file.
func (a *acceptedValues) UnmarshalYAML(node *yaml.Node) error {
	values := make([]string, 1)
	var into any = &values[0]
	if node.Kind == yaml.SequenceNode {
		into = &values
	}
	err := node.Decode(into)
	slices.Sort(values)
	*a = slices.Compact(values)
	return err
}

// match reports whether a claim, or one element of it, has an accepted value.
func (a acceptedValues) match(claim any) bool {
	switch v := claim.(type) {
	case string:
		return slices.Contains(a, v)
	case bool:
		return slices.Contains(a, strconv.FormatBool(v))
	case float64: // JSON decoding may have rounded a number of 2^53 or more
		return max(v, -v) < 1<<53 && slices.Contains(a, strconv.FormatFloat(v, 'f', -1, 64))
	case []any:
		return slices.ContainsFunc(v, a.match)
	}
	return false
}

func (s *issuerSettings) checkRequire() error {
	for _, claim := range slices.Sorted(maps.Keys(s.Require)) {
		if values := s.Require[claim]; claim == "" || len(values) == 0 || values[0] == "" {
			return fmt.Errorf("require %q: want the name of a claim, and a value or a list of values that are not empty", claim)
		}
	}
	return nil
}

// checkRequired refuses a token that lacks a required claim. The refusal does not reveal the accepted values.
func (t *WorkloadToken) checkRequired() *tokenRefusal {
	for _, claim := range slices.Sorted(maps.Keys(t.issuer.Require)) {
		switch value := t.claims[claim]; {
		case value == nil:
			return invalidToken("it lacks the required claim %q", claim)
		case !t.issuer.Require[claim].match(value):
			return invalidToken("its claim %q is %.100q, which is not a required value", claim, fmt.Sprint(value))
		}
	}
	return nil
}

// ownerClaims lists the issuers that give anybody a token for any audience. For each issuer, it has the claims whose values a
// stranger cannot choose. The refusal recommends the first claim of the list. Claims about the person who started a CI job, or about
// a workflow that the job calls, are not listed, because the job may run in a stranger's repository.
var ownerClaims = map[string][]string{
	"https://token.actions.githubusercontent.com": {"repository_owner_id", "repository_owner", "repository_id", "repository", "sub", "workflow_ref", "enterprise_id", "enterprise"},
	"https://gitlab.com": {
		"namespace_id", "namespace_path", "project_id", "project_path", "sub", "ci_config_ref_uri",
		"job_namespace_id", "job_namespace_path", "job_project_id", "job_project_path",
		"source_namespace_id", "source_namespace_path", "source_project_id", "source_project_path",
		"email", "preferred_username", "nickname", // of people who sign in with GitLab; a job's token has none of these
	},
}

// checkOwner refuses an entry that is known to accept tokens that anybody can obtain.
func (s *issuerSettings) checkOwner() error {
	safe := ownerClaims[s.Issuer]
	if safe == nil || slices.ContainsFunc(safe, func(claim string) bool { return claim == s.Claim || s.Require[claim] != nil }) {
		return nil
	}
	return fmt.Errorf("the issuer %s would admit strangers: anybody can get a token of %s for your audience, and the claim %q does not say "+
		"whose repository it is from. Add `require: {%s: YOUR-ID}`", s.Name, s.Issuer, s.Claim, safe[0])
}
