package svc

import "strings"

// List reads the values of a flag that is a list: items separated by commas, with
// white space around them as people and YAML put it. Empty items do not count. Every
// list in every flag is read by it, so that what works in one works in all.
func List(values ...string) []string {
	var items []string
	for _, v := range values {
		for item := range strings.SplitSeq(v, ",") {
			item = strings.TrimSpace(item)
			if item != "" {
				items = append(items, item)
			}
		}
	}
	return items
}
