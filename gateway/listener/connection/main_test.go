package connection

import (
	"testing"

	"go.uber.org/goleak"
)

// TestMain looks for goroutines that are left over.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
