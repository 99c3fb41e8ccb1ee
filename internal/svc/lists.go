package svc

import "strings"

// List splits the values of a list flag into items. Items are separated by commas, white space around them is removed, and empty
// items are dropped. All list flags use this function, so they all accept the same syntax.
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
