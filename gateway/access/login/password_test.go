package login

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/limit"
)

func TestPanicInACheckFailsOnlyTheLogin(t *testing.T) {
	a := &Logins{throttle: newThrottle(limit.Metrics{}), now: time.Now}
	askDirectory := func(context.Context) (verdict, error) { panic("an odd entry") }
	found, err := a.tryPassword(t.Context(), guess{name: "ann", check: askDirectory})
	if _, isPanic := errors.AsType[*loop.Panic](err); !isPanic || found.right {
		t.Errorf("the password is right: %v, and the login fails with %v", found.right, err)
	}
}
