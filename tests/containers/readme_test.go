package containers

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// runREADME runs the requests of the README's quick start on the host, and its kvorum commands in a container.
func (s *stack) runREADME() {
	text, err := os.ReadFile(filepath.Join(s.repo, "README.md"))
	must.OK(s.t, err)
	printed := map[string]string{}
	env := []string{"NATS_URL=" + s.urls[0], "PATH=" + filepath.Dir(harness.NATSCLI(s.t)) + ":" + os.Getenv("PATH")}
	for _, m := range regexp.MustCompile(`(?m)^\$ (nats req .*kv\.(\w+).*)`).FindAllStringSubmatch(string(text), -1) {
		printed[m[2]] = output(s.t, s.repo, env, "sh", "-c", m[1])
	}
	for _, m := range regexp.MustCompile(`(?m)^\$ (kvorum .*)`).FindAllStringSubmatch(string(text), -1) {
		command := strings.Fields(m[1])
		printed[command[1]] = s.run(append([]string{"exec", "-T", "node-1"}, command...)...)
	}
	if !strings.Contains(printed["get"], "10.0.0.6") || !strings.Contains(printed["lock"], "10.0.0.7") {
		s.t.Errorf("get and lock do not print the first and the second value: %q", printed)
	}
}

// Parallel builds of one tag can fail, and a pull would fetch somebody else's image.
func TestImageIsBuiltOnceAndNeverPulled(t *testing.T) {
	for _, file := range []string{plainFile, secureFile} {
		text, err := os.ReadFile(filepath.Join("../..", file))
		must.OK(t, err)
		var project struct {
			Services map[string]struct {
				Image      string
				Build      *struct{}
				PullPolicy string              `yaml:"pull_policy"`
				DependsOn  map[string]struct{} `yaml:"depends_on"`
			}
		}
		must.OK(t, yaml.Unmarshal(text, &project))
		for name, s := range project.Services {
			builder := name == "image"
			if (s.Build != nil) != builder {
				t.Errorf("%s, %s: the service image, and no other, must build", file, name)
			}
			// Compose 1.29 ignores the policy, and looks for images in the order of dependencies.
			if strings.Contains(s.Image, "KVORUM_IMAGE") && (s.PullPolicy != "never" || !builder && len(s.DependsOn) == 0) {
				t.Errorf("%s, %s: it may pull the image", file, name)
			}
		}
	}
}

// `up --wait` fails if a service exits that no other one waits for.
func TestServicesThatExitAreAwaited(t *testing.T) {
	var project struct {
		Services map[string]struct {
			Restart   string
			DependsOn map[string]struct{ Condition string } `yaml:"depends_on"`
		}
	}
	must.OK(t, yaml.Unmarshal(must.Get(os.ReadFile(filepath.Join("../..", secureFile))), &project))
	for name, s := range project.Services {
		awaited := false
		for _, other := range project.Services {
			awaited = awaited || other.DependsOn[name].Condition == "service_completed_successfully"
		}
		if exits := s.Restart != ""; exits && !awaited {
			t.Errorf("no service waits for the completion of %s", name)
		}
	}
}
