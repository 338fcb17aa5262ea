package membership

import "time"

// refusalLasts is how long a refusal stays in the status. A node that waits asks again sooner.
const refusalLasts = 30 * time.Second

type refusal struct {
	why error
	at  time.Time
}

func (m *Service) noteRefusal(why error) error {
	m.refusal.Store(&refusal{why, time.Now()})
	return why
}

// Problems says what keeps a node with an empty data folder from replacing its namesake, as lines for the status.
func (m *Service) Problems() []string {
	last := m.refusal.Load()
	if last == nil || time.Since(last.at) > refusalLasts {
		return nil
	}
	return []string{"a node with an empty data folder waits to join: " + last.why.Error()}
}
