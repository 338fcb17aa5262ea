package loop

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		mu.Lock()
		time.AfterFunc(2*time.Second, mu.Unlock)
		impatient, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := Lock(impatient, &mu); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("a wait that ends before the mutex is free returns %v", err)
		}
		if err := Lock(t.Context(), &mu); err != nil || mu.TryLock() {
			t.Fatalf("the mutex is not held after Lock has returned %v", err)
		}
	})
}
