// Package mutant builds atoll with changes that the tree must never have: a wall clock
// that jumps, times that are short enough for a test, and bugs. A test that can't find
// these bugs finds no others either. The changes are laid over the tree for one build
// (go build -overlay), so that the product has no code for tests.
package mutant

// Mutant is atoll with one bug, made by patches.
type Mutant struct {
	// Name is how the command line calls it.
	Name string
	// Breaks says what does not hold any more.
	Breaks string
	// Patches make the bug.
	Patches []Patch
	// Workloads are those most likely to show it.
	Workloads []string
	// Nemesis is the fault under which it shows soonest; "none" if it takes none.
	Nemesis string
	// Topology is the one that it takes; empty for any that suits the nemesis.
	Topology string
	// Causes are the anomalies that the bug leads to. A run has caught it only if the verdict has one of them.
	Causes []Symptom
	// Catches says in words how it is found, and what that takes.
	Catches string
}

// Symptom describes an anomaly of a verdict.
type Symptom struct {
	// Kind is the kind of the anomaly.
	Kind string
	// Words, unless empty, are a part of its description, or of the name of the check that found it.
	Words string
}

// ofKinds returns symptoms that any anomaly of these kinds has.
func ofKinds(kinds ...string) (symptoms []Symptom) {
	for _, kind := range kinds {
		symptoms = append(symptoms, Symptom{Kind: kind})
	}
	return symptoms
}

// notRecovered returns a symptom for each wait that must time out. The kind alone would say little, since a slow machine causes it too.
func notRecovered(waits ...string) (symptoms []Symptom) {
	for _, words := range waits {
		symptoms = append(symptoms, Symptom{Kind: "not recovered", Words: words})
	}
	return symptoms
}

// All returns the mutants, layer by layer. Each forms a cluster, and serves clients well
// as long as nothing happens, unless its verdict says that it shows at once.
func All() []Mutant {
	var all []Mutant
	for _, layer := range [][]Mutant{brokenConsensus(), brokenGuards(), brokenBlobs(), brokenMetadata(), brokenGarbage(), brokenHistory(), brokenGateway()} {
		all = append(all, layer...)
	}
	return all
}

// Named returns the mutant of that name.
func Named(name string) (m Mutant, ok bool) {
	for _, m := range All() {
		if m.Name == name {
			return m, true
		}
	}
	return Mutant{}, false
}
