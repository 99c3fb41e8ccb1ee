// Package status injects faults into real processes, and checks that the first lines of kvorum status
// name the cause. With -status.slow, it adds the faults that take long to show; one of them needs strace.
package status
