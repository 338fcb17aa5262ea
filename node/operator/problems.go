package operator

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway"
	"github.com/atollregistry/atoll/gateway/mirror"
	"github.com/atollregistry/atoll/gateway/webhook"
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
func (s *Status) judgeOwn(warnings []error, followed map[string]Follower, certificates gateway.Certificates, record *atoll.RegistryCertificate) {
	for _, warning := range warnings {
		s.worsen(HealthDegraded, "fault in this node's configuration: %v", warning)
	}
	s.judgeFiles(followed)
	if certificates == nil {
		return
	}
	s.judgeRegistryCertificate(certificates.NotAfter(), record)
	if file, ok := certificates.(*gateway.Certificate); ok && file.Fault() != "" {
		s.worsen(HealthDegraded, "clients reject this node's certificate (registry.tls.cert): %s", file.Fault())
	}
}

// noteAlone notes that the cluster has never had a second node, although join names some. That is no problem, since every
// cluster with join tokens begins so.
func (s *Status) noteAlone(records []*atoll.Node, join []string) {
	if len(records) != 1 {
		return
	}
	others := slices.DeleteFunc(slices.Clone(join), func(address string) bool { return address == records[0].GetClusterAddress() })
	if len(others) > 0 {
		s.Notes = append(s.Notes, fmt.Sprintf("this node is a cluster of its own, although join names %s: if those are new, start them with a token from 'atoll token create'; "+
			"if they have a cluster already, stop this node, move its data away, and start it with a token of theirs and without bootstrap", strings.Join(others, ", ")))
	}
}

// OwnProblems returns this node's own problems, shortened for its heartbeats.
func OwnProblems(configFault *ConfigFault, doubts []error, followed map[string]Follower, certificates gateway.Certificates, logins []LoginSource) (told []string) {
	own := &Status{Health: HealthOK}
	own.judgeConfig(configFault)
	own.judgeOwn(doubts, followed, certificates, nil)
	own.judgeLogins(logins)
	for i, problem := range own.Problems {
		if i == maxTold {
			return append(told, fmt.Sprintf("%d more problems: run 'atoll status' there", len(own.Problems)-maxTold))
		}
		if len(problem) > maxToldBytes {
			problem = problem[:maxToldBytes] + "..."
		}
		told = append(told, strings.ToValidUTF8(problem, ""))
	}
	return told
}

// LoginSource is somebody whom a node asks who people are.
type LoginSource struct {
	// Name is "the directory", or an issuer's URL. Setting configures it.
	Name, Setting string
	// Fault says why it can't be asked; empty if it can.
	Fault func() string
}

// judgeLogins adds why people can't log in at the answering node.
func (s *Status) judgeLogins(sources []LoginSource) {
	for _, source := range sources {
		if fault := source.Fault(); fault != "" {
			s.worsen(HealthDegraded, "users of %s can't log in at this node: %s: check its servers and the settings of %s, for example with 'atoll config check'", source.Name, fault, source.Setting)
		}
	}
}

func (s *Status) judgeUpstreams(problems, notes []string) {
	for _, problem := range problems {
		s.worsen(HealthDegraded, "%s", problem)
	}
	s.Notes = append(s.Notes, notes...)
}

// judgeWebhooks adds the webhooks whose events don't arrive.
func (s *Status) judgeWebhooks(store *metadata.Store) error {
	problems, notes, err := webhook.Problems(store, time.Now())
	for _, problem := range problems {
		s.worsen(HealthDegraded, "%s", problem)
	}
	s.Notes = append(s.Notes, notes...)
	return err
}

// judgeMirrors adds the mirrors that fail, or wait for an operator.
func (s *Status) judgeMirrors(store *metadata.Store) error {
	problems, notes, err := mirror.Problems(store, time.Now())
	for _, problem := range problems {
		s.worsen(HealthDegraded, "%s", problem)
	}
	s.Notes = append(s.Notes, notes...)
	return err
}

// judgeOthers adds the problems that the other nodes report of themselves.
func (s *Status) judgeOthers(heartbeats map[string]*atoll.HeartbeatResponse) {
	for _, name := range slices.Sorted(maps.Keys(heartbeats)) {
		away := slices.ContainsFunc(s.Nodes, func(n NodeStatus) bool { return n.ID == name && n.isAway() })
		if name == s.Node || away {
			continue
		}
		for _, problem := range heartbeats[name].GetProblems() {
			s.worsen(HealthDegraded, "node %s reports: %s", name, problem)
		}
	}
}

// registryCertificateNotice is how long before its expiry a certificate for clients
// becomes a problem. Automatic renewal comes earlier.
const registryCertificateNotice = 3 * 24 * time.Hour

// judgeRegistryCertificate adds problems with the certificate that clients see on the
// answering node, and failed attempts to get a new one.
func (s *Status) judgeRegistryCertificate(expires time.Time, record *atoll.RegistryCertificate) {
	switch left := time.Until(expires); {
	case expires.IsZero():
		s.worsen(HealthDegraded, "this node has no certificate for clients yet, so they can't connect")
	case left < 0:
		s.worsen(HealthDegraded, "this node's certificate for clients expired on %s: replace the files of registry.tls", expires.Format(time.DateTime))
	case left < registryCertificateNotice:
		s.worsen(HealthDegraded, "this node's certificate for clients expires on %s: replace the files of registry.tls", expires.Format(time.DateTime))
	}
	if record.GetFailures() > 0 && record.GetProblem() != "" {
		s.worsen(HealthDegraded, "the last %d attempts to get a certificate from %s failed, most recently on %s: %s", record.GetFailures(), record.GetDirectory(),
			time.UnixMilli(record.GetAttemptedUnixMs()).Format(time.DateTime), record.GetProblem())
	}
}

// judgeFiles adds the files that the answering node can't use as they are now, so that
// it goes on with their previous content.
func (s *Status) judgeFiles(followed map[string]Follower) {
	for _, setting := range slices.Sorted(maps.Keys(followed)) {
		if problem := followed[setting].Problem(); problem != "" {
			s.worsen(HealthDegraded, "this node can't use the new file of %s and keeps using the old one: replace it, or the node won't start again: %s", setting, problem)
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
