// Package await has the ways of waiting that the parts of a node share.
package await

import (
	"sync"
)

// All calls ask for all items at once, and returns the answers in the order of the items.
func All[T, A any](items []T, ask func(T) A) []A {
	answers := make([]A, len(items))
	var asking sync.WaitGroup
	for i, item := range items {
		asking.Go(func() { answers[i] = ask(item) })
	}
	asking.Wait()
	return answers
}
