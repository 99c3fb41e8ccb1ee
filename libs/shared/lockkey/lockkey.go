// Package lockkey has the format of the keys with which leases contend for a lock or a semaphore, as libs/api/LEASES.md specifies them.
package lockkey

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
)

// paddedDigits is the length of a lease id in the key of a native contender.
const paddedDigits = 16

// Short parses a key that ends with a lease id as etcd's clients write it, where that differs from the native form: in hex without
// leading zeros, and with a sign if it is negative. Ordinary keys often have this form, so such a key is a contender only while it
// is attached to that lease. The name shares the key's memory.
func Short(key []byte) (name []byte, lease int64, ok bool) {
	slash := bytes.LastIndexByte(key, '/')
	digits, negative := bytes.CutPrefix(key[slash+1:], []byte("-"))
	if slash < 1 || len(digits) == 0 || len(digits) > paddedDigits || digits[0] == '0' || (len(digits) == paddedDigits && !negative) {
		return nil, 0, false
	}
	for _, c := range digits { // ParseInt accepts more, and allocates its errors
		if (c < '0' || c > '9') && (c < 'a' || c > 'f') {
			return nil, 0, false
		}
	}
	lease, err := strconv.ParseInt(string(key[slash+1:]), 16, 64)
	if err != nil {
		return nil, 0, false
	}
	return key[:slash:slash], lease, true
}

// Name returns the name of the lock for which a key contends, in either form. lease is the one to which the key is attached.
func Name(key string, lease int64) (name string, ok bool) {
	name, id, found := strings.CutLast(key, "/")
	if !found || name == "" || lease == 0 {
		return "", false
	}
	return name, id == fmt.Sprintf("%016x", uint64(lease)) || id == strconv.FormatInt(lease, 16)
}
