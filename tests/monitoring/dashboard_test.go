package monitoring

import (
	"encoding/json"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// With the color mode "thresholds", which is the default, Grafana's state timeline shows labels
// such as "1+" and ignores value mappings.
func TestStateTimelinesShowTheirMappings(t *testing.T) {
	var d struct {
		Panels []struct {
			Type, Title string
			FieldConfig struct {
				Defaults struct {
					Color    struct{ Mode string }
					Mappings []struct {
						Options map[string]struct{ Text, Color string }
					}
				}
			}
		}
	}
	must.OK(t, json.Unmarshal([]byte(text(t, dashboard)), &d))
	states := 0
	for _, p := range d.Panels {
		if p.Type != "state-timeline" {
			continue
		}
		if mode := p.FieldConfig.Defaults.Color.Mode; mode != "fixed" {
			t.Errorf("%s: color mode %q, want fixed", p.Title, mode)
		}
		for _, m := range p.FieldConfig.Defaults.Mappings {
			for value, state := range m.Options {
				states++
				if state.Text == "" || state.Color == "" {
					t.Errorf("%s: the mapping of %s needs a text and a color", p.Title, value)
				}
			}
		}
	}
	if states == 0 {
		t.Error("no state timeline has a value mapping")
	}
}
