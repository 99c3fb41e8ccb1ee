package keyfile

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// stringNotice is the notice of scalars that become strings in JSON although they have no quotes.
const stringNotice = "stored as strings in a list, but other YAML readers see a boolean or a number; write true, false or a decimal number, or add quotes"

// booleans has the booleans of YAML 1.1 in lower case. YAML 1.2 has kept only true and false.
var booleans = map[string]bool{"true": true, "yes": true, "y": true, "on": true, "false": false, "no": false, "n": false, "off": false}

// base60 matches the sexagesimal numbers of YAML 1.1, in which 22:22 is 1342.
var base60 = regexp.MustCompile(`^[-+]?[1-9][\d_]*(:[0-5]?\d)+(\.[\d_]*)?$`)

// scalarJSON converts a scalar inside a list to JSON. Null and booleans keep their type in every spelling, and numbers keep it if
// they are valid JSON as written. Everything else becomes a string with its original text, which loses nothing: YAML readers
// disagree on whether 007 is 7, and whether no is false.
func (y *yamlParser) scalarJSON(n *yaml.Node) string {
	tag := n.ShortTag()
	truth, boolean := booleans[strings.ToLower(n.Value)]
	typed := tag == "!!int" || tag == "!!float" || tag == "!!bool"
	switch {
	case tag == "!!null":
		return "null"
	case tag == "!!bool" && boolean:
		return strconv.FormatBool(truth)
	case typed && json.Valid([]byte(n.Value)):
		return n.Value
	case typed, n.Style == 0 && (boolean || base60.MatchString(n.Value)): // any other style has quotes or a tag
		y.noteExample(stringNotice, fmt.Sprintf("%.40q on line %d", n.Value, n.Line))
	}
	return marshalJSON(n.Value)
}
