package page

import "strings"

// Crumb is one of the folders in the breadcrumb trail of a key.
type Crumb struct{ Name, Prefix string }

// Crumbs returns the folders that contain a key. For a prefix that ends with a slash, the last one is the prefix itself.
func Crumbs(key string) (list []Crumb) {
	for begin := 0; ; {
		skip := 0
		if begin == 0 && strings.HasPrefix(key, "/") {
			skip = 1
		}
		i := strings.IndexByte(key[begin+skip:], '/')
		if i < 0 {
			return list
		}
		end := begin + skip + i + 1
		list = append(list, Crumb{key[begin:end], key[:end]})
		begin = end
	}
}
