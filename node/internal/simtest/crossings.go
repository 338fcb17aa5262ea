package simtest

// crossing is a meeting of features and faults that atoll is known not to survive yet. Steps avoid it, unless a run asks for it with
// --draw. Whoever mends one removes it here, and the compiler names the steps that have avoided it.
type crossing string

const (
	// A client pushes an immutable tag that an unfinished restore has not brought back yet, and gets it.
	immutableDuringRestore crossing = "immutable-tag-during-restore"
	// Something is deleted, revoked or changed while a restore is unfinished. The restore brings the old record back.
	removalDuringRestore crossing = "removal-during-restore"
	// A standby is promoted by force before it has got a deletion for good, or the revocation of a token. The way back revives that.
	removalBeforeFailover crossing = "removal-before-failover"
	// The name server is silent for nodes that know each other by name. They make no new connections, and elect no leader.
	silentNodeNames crossing = "silent-node-names"
)

var knownCrossings = []crossing{immutableDuringRestore, removalDuringRestore, removalBeforeFailover, silentNodeNames}

// avoids reports whether a step must be left out, since it would cause a known crossing.
func (s *step) avoids(c crossing, wouldCause bool) bool {
	if wouldCause && s.drawn[c] {
		s.report.Crossings = append(those(s.report.Crossings, func(other crossing) bool { return other != c }), c)
		s.say("#%d draws the known crossing %s", s.number, c)
	}
	return wouldCause && !s.drawn[c]
}

// avoidsChange is avoids for all changes of the ledger's keys but pushes. isFinal is for those that the way back revives.
func (s *step) avoidsChange(isFinal bool) bool {
	return s.avoids(removalDuringRestore, s.primary.restore != nil) || s.avoids(removalBeforeFailover, isFinal && s.pair.forcing)
}
