package swarm

import "github.com/atollregistry/atoll/consensus/util/loop"

// maxUnsentPauses bounds the pauses that wait for a child while it receives frames.
const maxUnsentPauses = 100

// notePause credits a pause of the cluster to the edge's account, and passes it on to the children for the blob.
func (s *Store) notePause(digest string) {
	s.detours.pauses.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	for pauses, followed := range s.pauseFollowers {
		if followed != digest {
			continue
		}
		loop.Nudge(pauses)
	}
}

// followPauses returns a channel that gets an element for each pause of the cluster in a blob, until stop is called.
func (s *Store) followPauses(digest string) (pauses chan struct{}, stop func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	pauses = make(chan struct{}, maxUnsentPauses)
	s.pauseFollowers[pauses] = digest
	return pauses, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.pauseFollowers, pauses)
	}
}
