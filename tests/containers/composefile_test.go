package containers

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// Parallel builds of one tag can fail, and a pull would fetch somebody else's image.
func TestImageIsBuiltOnceAndNeverPulled(t *testing.T) {
	for _, file := range []string{plainFile, secureFile} {
		text, err := os.ReadFile(filepath.Join(repository, file))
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
	must.OK(t, yaml.Unmarshal(must.In(t).Get(os.ReadFile(filepath.Join(repository, secureFile))), &project))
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
