package tokens

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/kvorum/kvorum/internal/testkit/issuertest"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

// TestCIJobs runs the examples of the guide, with a local issuer in place of GitHub's and GitLab's.
func TestCIJobs(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"curl", "jq"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("needs %s", program)
		}
	}
	_, guide, _ := strings.Cut(string(must.ReadFile(t, "../../docs/operate/workload-tokens.md")), "\n## Log in from CI jobs\n")
	blocks := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(guide, -1)
	a := issuertest.Start(t)
	local := "  keys-url: " + a.URL + "/keys\n"
	c := start(t, 1, blocks[0][1]+local+blocks[2][1]+local)
	users := regexp.MustCompile(`(?m)^    kvorum user .*`).FindAllString(guide, -1)
	c.job(strings.Join(users, "\n"), "", map[string]string{"KVORUM_USER": "root:root"})

	runner := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "bearer of-the-job" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		_ = json.NewEncoder(w).Encode(claims{"value": a.Token("job", claims{
			"iss": "https://token.actions.githubusercontent.com", "aud": r.FormValue("audience"), "exp": time.Now().Add(6 * time.Second).Unix(),
			"repository": "example/shop", "repository_owner_id": "1234567", "ref": "refs/heads/main",
		})})
	}))
	defer runner.Close()
	var github struct {
		Jobs map[string]struct {
			Env   map[string]string
			Steps []struct{ Run string }
		}
	}
	must.OK(t, yaml.Unmarshal([]byte(blocks[1][1]), &github))
	job := github.Jobs["deploy"]
	job.Env["ACTIONS_ID_TOKEN_REQUEST_URL"], job.Env["ACTIONS_ID_TOKEN_REQUEST_TOKEN"] = runner.URL+"/?api-version=2.0", "of-the-job"
	// It lasts until a token has expired that is newer than the first of kvorum lock.
	c.job(job.Steps[1].Run, `sh -c "$KVORUM_CLI_TOKEN_COMMAND" >token
		while kvorum --token-file token get /shop/config >/dev/null 2>&1; do sleep 0.5; done`, job.Env)

	// The job ends during a renewal, which is not one of its background processes.
	job.Env["KVORUM_CLI_TOKEN_COMMAND"] = "if mkdir first; then " + job.Env["KVORUM_CLI_TOKEN_COMMAND"] + "; else echo >renewing; sleep 3600; fi"
	c.job("mkfifo renewing; "+job.Steps[1].Run+" 2>log; ! grep background log", "cat renewing", job.Env)

	var gitlab map[string]struct {
		Tokens    map[string]struct{ Aud string } `yaml:"id_tokens"`
		Variables map[string]string
		Script    []string
	}
	must.OK(t, yaml.Unmarshal([]byte(blocks[3][1]), &gitlab))
	deploy := gitlab["deploy"]
	for name, token := range deploy.Tokens {
		deploy.Variables[name] = a.Token("job", claims{"iss": "https://gitlab.com", "aud": token.Aud, "project_path": "example/shop", "namespace_id": "1234567", "ref_protected": "true"})
	}
	c.job(deploy.Script[0], "kvorum get /shop/config", deploy.Variables)
}

// job runs a script beside a deploy.sh. It must succeed without a message about its token.
func (c *cluster) job(script, deploy string, variables map[string]string) {
	c.t.Helper()
	cmd := exec.CommandContext(waittest.Context(c.t), "sh", "-ec", script)
	cmd.Dir, cmd.Env = c.t.TempDir(), []string{"PATH=" + harness.Bin() + ":" + os.Getenv("PATH"), "KVORUM_SERVER=" + c.URLs[0]}
	for name, value := range variables {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	must.OK(c.t, os.WriteFile(filepath.Join(cmd.Dir, "deploy.sh"), []byte("#!/bin/sh\n"+deploy+"\n"), 0o700))
	if out, err := cmd.CombinedOutput(); err != nil || strings.Contains(string(out), "token") {
		c.t.Fatalf("%s: %v\n%s", script, err, out)
	}
}
