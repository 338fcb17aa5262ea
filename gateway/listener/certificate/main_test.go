package certificate

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/atollregistry/atoll/gateway/gatewaytest/acmetest"
)

// TestMain looks for goroutines that are left over, those of the certificate authority
// aside.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction(acmetest.Goroutine))
}
