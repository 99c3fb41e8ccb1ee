// Package tokens tests logins with workload tokens in all APIs, on real processes. The client
// libraries have the scenario "token expiry" in tests/conformance.
//
// Two tests use issuers of others, and skip without them. One needs kube-apiserver and kubectl on the
// PATH. The other needs a directory in which npm has installed oidc-provider:
//
//	npm install --prefix /tmp/oidc oidc-provider@9.17.0
//	KVORUM_TEST_OIDC_PROVIDER=/tmp/oidc go test ./tests/tokens
//
// BenchmarkGet compares gets with a token to gets with a password:
//
//	go test ./tests/tokens -run '^$' -bench Get -benchtime 20000x -count 3
package tokens
