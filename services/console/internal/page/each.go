package page

import (
	"cmp"
	"sync"
)

// Each calls do for each number from 0 to n-1, on up to 32 goroutines. If several calls fail, it returns one of their errors.
func Each(n int, do func(i int) error) error {
	const together = 32
	var wait sync.WaitGroup
	errs := make([]error, min(n, together))
	for worker := range errs {
		wait.Go(func() {
			for i := worker; i < n && errs[worker] == nil; i += together {
				errs[worker] = do(i)
			}
		})
	}
	wait.Wait()
	return cmp.Or(errs...)
}
