package operator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/listener/certificate"
	"github.com/atollregistry/atoll/gateway/web/cite"
	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// maxTold and maxToldBytes bound the number and length of the problems that a node reports to the others, since
	// every heartbeat has them.
	maxTold      = 5
	maxToldBytes = 400
)

// judgeOwn adds faults in the answering node's configuration and files, and in the certificate that clients see
// there.
func (s *assessment) judgeOwn(
	warnings []error, followed map[string]Follower, certificates certificate.Certificates, record *atoll.RegistryCertificate,
) {
	for _, warning := range warnings {
		s.worsen(cluster.HealthDegraded, seeSettings, "fault in this node's configuration: %v", warning)
	}
	s.judgeFiles(followed)
	if certificates != nil {
		s.judgeRegistryCertificate(certificates.NotAfter(), lifetimeOf(certificates), record)
	}
}

// noteAlone notes that the cluster has never had a second node, although join names some. That is no problem, since every
// cluster with join tokens begins so.
func (s *assessment) noteAlone(records []*atoll.Node, join []string) {
	if len(records) != 1 {
		return
	}
	others := slices.DeleteFunc(slices.Clone(join), func(address string) bool { return address == records[0].GetClusterAddress() })
	if len(others) > 0 {
		s.Notes = append(s.Notes, fmt.Sprintf("this node is a cluster of its own, although join names %s: if those are new, start them with a token from 'atoll node token create'; "+
			"if they have a cluster already, stop this node, move its data away, and start it with a token of theirs and without bootstrap", strings.Join(others, ", ")))
	}
}

// OwnProblems returns this node's own problems, shortened for its heartbeats.
func OwnProblems(
	configFault *ConfigFault, doubts []error, followed map[string]Follower,
	certificates certificate.Certificates, logins []LoginSource,
) []string {
	own := &assessment{Health: cluster.HealthOK}
	own.judgeConfig(configFault)
	own.judgeOwn(doubts, followed, certificates, nil)
	own.judgeLogins(logins)
	return Told(own.Problems)
}

// Told shortens a node's own problems for its heartbeats.
func Told(problems []string) (told []string) {
	for _, problem := range problems {
		told = append(told, cite.Shorten(problem, maxToldBytes))
	}
	return brief.List(told, maxTold, "%d more problems: run 'atoll status' there")
}

// LoginSource is somebody whom a node asks who people are.
type LoginSource struct {
	// Name is "the directory", or an issuer's URL. Setting configures it.
	Name, Setting string
	// Fault says why it can't be asked; empty if it can.
	Fault func() string
	// Findings tells of mistakes in its settings, and of logins that lacked a name or groups. It may be nil.
	Findings func() (problems, notes []string)
	// Section is the part of the manual that explains the findings, if that is not the one on single sign-on.
	Section string
	// Misconfigured reports whether the fault is in the settings, and says what to do; nil if that is never known.
	Misconfigured func() bool
}

// judgeLogins adds why people can't log in at the answering node.
func (s *assessment) judgeLogins(sources []LoginSource) {
	for _, source := range sources {
		if fault := source.Fault(); fault != "" && source.Misconfigured != nil && source.Misconfigured() {
			s.worsen(cluster.HealthDegraded, seeLogins,
				"users of %s can't log in at this node, because of a mistake in the settings: %s", source.Name, fault)
		} else if fault != "" {
			s.worsen(cluster.HealthDegraded, seeLogins,
				"users of %s can't log in at this node: %s: check its servers and the settings of %s, for example with 'atoll config check'",
				source.Name, fault, source.Setting)
		}
		if source.Findings != nil {
			problems, notes := source.Findings()
			s.judgeFindings(cmp.Or(source.Section, seeLogins), problems, notes)
		}
	}
}

// judgeCapabilities adds what the node's capabilities report; ask may be nil.
func (s *assessment) judgeCapabilities(
	ctx context.Context, ask func(context.Context) (problems, notes []string, err error),
) error {
	if ask == nil {
		return nil
	}
	problems, notes, err := ask(ctx)
	s.judgeFindings(seeStatus, problems, notes)
	return err
}

func (s *assessment) judgeFindings(section string, problems, notes []string) {
	for _, problem := range problems {
		s.worsen(cluster.HealthDegraded, section, "%s", problem)
	}
	s.Notes = append(s.Notes, notes...)
}

// judgeOthers adds the problems and notes that the other nodes report of themselves.
func (s *assessment) judgeOthers(heartbeats map[string]*atoll.HeartbeatResponse) {
	for _, name := range slices.Sorted(maps.Keys(heartbeats)) {
		away := slices.ContainsFunc(s.Nodes, func(n assessedNode) bool { return n.ID == name && n.isAway() })
		if name == s.Node || away {
			continue
		}
		for _, problem := range heartbeats[name].GetProblems() {
			s.worsen(cluster.HealthDegraded, seeOtherNode, "node %s reports: %s", name, problem)
		}
		for _, note := range heartbeats[name].GetNotes() {
			s.Notes = append(s.Notes, fmt.Sprintf("node %s reports: %s", name, note))
		}
	}
}

// judgeFiles adds the files that the answering node can't use as they are now, so that
// it goes on with their previous content.
func (s *assessment) judgeFiles(followed map[string]Follower) {
	for _, setting := range slices.Sorted(maps.Keys(followed)) {
		if problem := followed[setting].Problem(); problem != "" {
			s.worsen(cluster.HealthDegraded, seeSettings,
				"this node can't use the file of %s, and keeps what it has last read there since its start: replace the file: %s",
				setting, problem)
		}
	}
}

// Follower holds the content of files that may be replaced while the node runs.
type Follower interface {
	// Reload reads the files now. If they can't be used it keeps the previous content.
	Reload()
	// Problem says why the files can't be used as they are now; empty if they can.
	Problem() string
}

// ConfigFault says why the configuration file can't be used as it is now. It may be set and read concurrently.
type ConfigFault struct {
	text    atomic.Pointer[string]
	pending atomic.Pointer[[]string]
}

// SetPending records the settings that have changed, and take a restart.
func (f *ConfigFault) SetPending(keys []string) { f.pending.Store(&keys) }

// Set records the fault; nil clears it.
func (f *ConfigFault) Set(why error) {
	if why == nil {
		f.text.Store(nil)
		return
	}
	text := strings.ReplaceAll(string(metadata.HideSecrets([]byte(why.Error()))), "\n", "; ")
	f.text.Store(&text)
}

// judgeConfig adds why the answering node could not start with its present configuration; configFault may be nil.
func (s *assessment) judgeConfig(configFault *ConfigFault) {
	if configFault == nil {
		return
	}
	if keys := configFault.pending.Load(); keys != nil && len(*keys) > 0 {
		s.Notes = append(s.Notes, "restart this node to apply its changed settings: "+strings.Join(*keys, ", "))
	}
	if why := configFault.text.Load(); why != nil {
		s.worsen(cluster.HealthDegraded, seeSettings,
			"this node can't use its new configuration and keeps using the old one: fix it and send SIGHUP, or the node won't start again: %s",
			*why)
	}
}

// leaderAnnouncesLevel is the level from which on all nodes leave the problems to the leader.
const leaderAnnouncesLevel = 8

// AnnouncesProblems reports whether this node leads. Without a leader that answers, the first name among the data nodes stands in.
func (o *Operations) AnnouncesProblems() bool {
	nodes := slices.DeleteFunc(o.nodeStatuses(), func(n assessedNode) bool { return n.Witness || n.isSilent() })
	turn := max(0, slices.IndexFunc(nodes, func(n assessedNode) bool { return n.Leader }))
	if o.Store.Level() < leaderAnnouncesLevel {
		turn = 0
	}
	return len(nodes) > 0 && nodes[turn].ID == o.Self.Name
}

// CurrentProblems returns those of the status.
func (o *Operations) CurrentProblems(ctx context.Context) ([]string, error) {
	status, err := o.Status(ctx)
	if err != nil {
		return nil, err
	}
	return status.Problems, nil
}
