package containers

import (
	"cmp"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// composeProject is the part of the compose files that plain processes need.
type composeProject struct {
	services map[string]*composeService
	secret   string // the path of the cluster secret
}

type composeService struct {
	Command     []string
	Environment map[string]string
	Volumes     []string
	DependsOn   map[string]struct{ Condition string } `yaml:"depends_on"`
	Healthcheck struct{ Test []string }
	Scale       string
	Profiles    []string
}

func (s *composeService) runs() bool { return s.Scale != "0" && len(s.Profiles) == 0 }

func (p composeProject) names() []string { return slices.Sorted(maps.Keys(p.services)) }

var variable = regexp.MustCompile(`\$\{(\w+):-([^}]*)\}`)

// loadProject reads the files of COMPOSE_FILE. A later file adds to a service's maps and volumes, and replaces the rest.
func loadProject(t *testing.T, env []string) composeProject {
	t.Helper()
	values := map[string]string{}
	for _, setting := range env {
		name, value, _ := strings.Cut(setting, "=")
		values[name] = value
	}
	project := composeProject{services: map[string]*composeService{}}
	for _, path := range filepath.SplitList(values["COMPOSE_FILE"]) {
		text := variable.ReplaceAllStringFunc(string(must.ReadFile(t, inRepository(path))), func(use string) string {
			parts := variable.FindStringSubmatch(use)
			return cmp.Or(values[parts[1]], parts[2])
		})
		var file struct {
			Services map[string]yaml.Node
			Secrets  map[string]struct{ File string }
		}
		must.OK(t, yaml.Unmarshal([]byte(text), &file))
		for name, node := range file.Services {
			service := cmp.Or(project.services[name], new(composeService))
			earlier := service.Volumes
			service.Volumes = nil
			must.OK(t, node.Decode(service))
			service.Volumes = append(earlier, service.Volumes...)
			project.services[name] = service
		}
		if secret, ok := file.Secrets["cluster"]; ok {
			project.secret = inRepository(secret.File)
		}
	}
	return project
}

// inRepository makes a relative path absolute.
func inRepository(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return must.OrPanic(filepath.Abs(filepath.Join(repository, path)))
}
