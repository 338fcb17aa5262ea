package identity

import (
	"errors"
	"net"
	"testing"
	"time"
)

func TestPreflightNeedsAValidTokenAndTakesNoUse(t *testing.T) {
	m := startMember(t)
	dial := new(net.Dialer).DialContext
	token := m.token(1, time.Hour)
	answer, err := Preflight(t.Context(), dial, m.address, token, m.address, "no port")
	if err != nil || answer.Settings["parity"] != "1" || len(answer.Unreachable) != 1 || answer.Unreachable["no port"] == "" {
		t.Fatalf("with a valid token: %v, %v", answer, err)
	}
	if _, err := Preflight(t.Context(), dial, m.address, token, m.address, m.address, m.address); !errors.Is(err, errRefused) {
		t.Errorf("with too many ports: %v", err)
	}
	if _, err := Preflight(t.Context(), dial, m.address, NewToken(token.authority)); !errors.Is(err, errRefused) {
		t.Errorf("with an unknown token: %v", err)
	}
	if _, err := m.ask(m.enrolling("n2", token)); err != nil {
		t.Fatal(err)
	}
	answer, err = Preflight(t.Context(), dial, m.address, token, "no port")
	if err != nil || !answer.TokenEnded || len(answer.Settings)+len(answer.Nodes)+len(answer.Unreachable) > 0 {
		t.Errorf("with a token that is used up: %v, %v", answer, err)
	}
}
