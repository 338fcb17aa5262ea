package flow

import "testing"

func TestPartiesTakeTurns(t *testing.T) {
	pacer := &Pacer{}
	pacer.clients = newLane(pacer, 0)
	wait := func(party string) *Conn {
		c := &Conn{lane: pacer.clients, turn: make(chan bool, 1), state: func() (socketState, bool) { return socketState{}, true }}
		c.SendFor(party)
		pacer.clients.waiting = append(pacer.clients.waiting, c)
		return c
	}
	first := wait("noisy")
	for range 1000 {
		wait("noisy")
	}
	quiet := wait("quiet")
	pacer.clients.giveTurns()
	if first.credit.Load() != minTurnBytes || quiet.credit.Load() != minWindowBytes/turnsPerWindow {
		t.Errorf("the first of the crowd may send %d bytes, and the other party %d", first.credit.Load(), quiet.credit.Load())
	}
}
