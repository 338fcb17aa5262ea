package gates

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Why a request was refused, as a label.
const (
	refusedBanned      = "banned"
	refusedNotAdmitted = "not_admitted"
	refusedWaiting     = "waiting"
	refusedCutOff      = "no_quorum"
)

const (
	// maxNotes bounds the lines in the status.
	maxNotes = 10
	// endingSoon is how long before its end the status names an exception.
	endingSoon = 72 * time.Hour

	moreUnknownSigners = "%d more names in statements-by are unknown: compare 'atoll gate list' with 'atoll security signer list'"
)

type metrics struct {
	refusals, exemptReads *prometheus.CounterVec
	admissions            prometheus.Counter
}

func newMetrics() metrics {
	m := metrics{
		refusals: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "atoll_gate_refusals_total", Help: "Pulls and copies that this node has refused because of a gate or a ban.",
		}, []string{"reason"}),
		exemptReads: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "atoll_gate_exempt_reads_total", Help: "Manifests that this node has served to an exempt account, though they were not admitted.",
		}, []string{"exemption"}),
		admissions: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "atoll_gate_admissions_total", Help: "Admissions that this node has worked out.",
		}),
	}
	for _, reason := range []string{refusedBanned, refusedNotAdmitted, refusedWaiting, refusedCutOff} {
		m.refusals.WithLabelValues(reason)
	}
	m.exemptReads.WithLabelValues(gates.ExemptPusher)
	m.exemptReads.WithLabelValues(gates.ExemptByRight)
	return m
}

func exemptionName(byRight bool) string {
	if byRight {
		return gates.ExemptByRight
	}
	return gates.ExemptPusher
}

// Metrics returns those of this node.
func (k *Keeper) Metrics() []prometheus.Collector {
	return []prometheus.Collector{k.metrics.refusals, k.metrics.exemptReads, k.metrics.admissions}
}

// Problems returns the lines for the status. They are notes, since a gate that refuses does what it was told.
func (k *Keeper) Problems(context.Context) (problems, notes []string, err error) {
	for _, g := range k.Store.LocalPolicy().AllGates() {
		if obstacle := k.Obstacle(&g); obstacle != "" {
			notes = append(notes, fmt.Sprintf("%s can admit no new image: %s", &g, obstacle))
		}
	}
	var ending []string
	for _, ruling := range k.Store.LocalRulings().All() {
		if now := time.Now(); !ruling.GetBan() && gate.InForce(ruling, now) && !gate.InForce(ruling, now.Add(endingSoon)) {
			ending = append(ending, ruling.GetId())
		}
	}
	notes = brief.List(notes, maxNotes, "%d more gates can admit no new image: 'atoll gate list' shows them")
	notes = append(notes, brief.List(k.termsInForce().unknownSigners(), maxNotes, moreUnknownSigners)...)
	if len(ending) > 0 {
		notes = append(notes, fmt.Sprintf("exceptions to gates end within three days (%d, such as %s): 'atoll gate list' shows them",
			len(ending), strings.Join(ending[:min(len(ending), 3)], ", ")))
	}
	undecided, err := k.undecidedGates()
	return nil, append(notes, brief.List(undecided, maxNotes, "%d more gates have no mode, and only report")...), err
}

// undecidedGates has a line for each gate that an earlier release has stored without a mode. Today such a gate would enforce.
func (k *Keeper) undecidedGates() (notes []string, _ error) {
	seen := map[string]bool{}
	for _, g := range k.Store.LocalPolicy().AllGates() {
		if g.GetEnforce() || seen[g.Project] {
			continue
		}
		seen[g.Project] = true
		rules, command, err := k.storedRules(g.Project)
		if err != nil {
			return notes, err
		}
		for _, number := range policy.UndecidedGates(rules) {
			name := &policy.Gate{Project: g.Project, Number: number}
			notes = append(notes, fmt.Sprintf("%s has no mode, and only reports as before 0.8.0: give it one with '%s'", name, command))
		}
	}
	return notes, nil
}

// storedRules returns the rules of a project, or else the policy, and the command that replaces them.
func (k *Keeper) storedRules(project string) (rules *proto.Policy, command string, err error) {
	if project == "" {
		rules, err = k.Store.LocalPolicyRecord()
		return rules, "atoll policy set", err
	}
	record, err := k.Store.LocalProject(project)
	return record.GetRules(), "atoll project rules " + project, err
}
