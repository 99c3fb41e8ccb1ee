package keyfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"

	"github.com/kvorum/kvorum/internal/input/syntax"
)

// parseTOML parses a TOML file. Numbers are stored in decimal, so 1_000 becomes 1000. Unlike YAML, TOML defines the value of
// every spelling of a number.
func (p *parser) parseTOML() error {
	if syntax.TOMLItems(p.text) > syntax.MaxTOMLItems {
		return p.tooLarge(0, syntax.MaxTOMLItems, "keys, tables and arrays in a TOML file")
	}
	var top map[string]any
	if err := toml.Unmarshal(p.text, &top); err != nil {
		line := 0
		if decoding, ok := errors.AsType[*toml.DecodeError](err); ok {
			line, _ = decoding.Position()
		}
		return p.errorf(line, "invalid TOML: %s", strings.TrimPrefix(err.Error(), "toml: "))
	}
	return p.table(top, "", 1)
}

func (p *parser) table(table map[string]any, dir string, depth int) error {
	err := p.checkMap(0, dir, depth)
	for _, name := range slices.Sorted(maps.Keys(table)) {
		if err == nil {
			err = p.tomlValue(table[name], p.key(dir, name), depth)
		}
	}
	return err
}

func (p *parser) tomlValue(value any, key string, depth int) error {
	switch table, ok := value.(map[string]any); {
	case ok && len(table) == 0:
		return p.absent(0, key)
	case ok:
		return p.table(table, key+"/", depth+1)
	}
	value, err := p.tomlToJSON(value, depth+1)
	if err != nil {
		return err
	}
	text, ok := value.(string)
	if !ok {
		text = marshalJSON(value)
	}
	return p.add(0, key, []byte(text))
}

// tomlToJSON replaces what JSON lacks with strings: dates, times, inf and nan.
func (p *parser) tomlToJSON(value any, depth int) (_ any, err error) {
	switch v := value.(type) {
	case []any:
		err = p.checkMap(0, "", depth)
		for i := 0; err == nil && i < len(v); i++ {
			v[i], err = p.tomlToJSON(v[i], depth+1)
		}
	case map[string]any:
		err = p.checkMap(0, "", depth)
		for name := range v {
			if err == nil {
				v[name], err = p.tomlToJSON(v[name], depth+1)
			}
		}
	case float64:
		if math.IsInf(v, 0) || math.IsNaN(v) {
			return strings.ToLower(strings.TrimPrefix(fmt.Sprint(v), "+")), nil
		} else if text := marshalJSON(v); !strings.ContainsAny(text, ".e") {
			return json.Number(text + ".0"), nil
		}
	case time.Time:
		return v.Format(time.RFC3339Nano), nil
	case fmt.Stringer: // a local date or time
		return v.String(), nil
	}
	return value, err
}
