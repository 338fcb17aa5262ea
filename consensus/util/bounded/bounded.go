// Package bounded makes caches of a constant size.
package bounded

import lru "github.com/hashicorp/golang-lru/v2"

// Cache returns a cache that forgets what was used least recently.
func Cache[K comparable, V any](size int) *lru.Cache[K, V] {
	cache, err := lru.New[K, V](size)
	if err != nil {
		panic(err) // only for a size below 1
	}
	return cache
}
