package simtest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/mirrors"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/node"
)

var remedyKinds = []kind{
	{
		name: "follow the status", weight: 1, take: (*step).followSomeAdvice,
		routes: []string{cluster.RemoveNode.ID, tasks.Refill.ID},
	},
}

// errAvoided says that the operator does not run a remedy now.
var errAvoided = errors.New("avoided")

// remedy is something that the status can tell an operator to do.
type remedy struct {
	// words finds it in the status. Its group, if it has one, names a node.
	words *regexp.Regexp
	// run gets that node, or else the one whose status it is.
	run func(*step, *machine) error
}

var tornAdvice = regexp.MustCompile(`'atoll image restore \S+@sha256:\w+`)

var remedies = []remedy{
	{regexp.MustCompile(`'atoll node remove (m\d+)'`), (*step).remove},
	{regexp.MustCompile(`waits to join: .*'atoll node remove (m\d+) --force'`), (*step).giveUpNamesake},
	{regexp.MustCompile(`'atoll cluster refill`), (*step).refill},
	{regexp.MustCompile(`'atoll node rescue' with the configuration of (m\d+)`), (*step).rescueNode},
	{regexp.MustCompile(`'atoll node drain (m\d+) --cancel'`), (*step).cancelDrain},
	{regexp.MustCompile(`'atoll cluster rebalance --resume'`), (*step).resumeRebalancing},
	{regexp.MustCompile(`'atoll cluster settings set redundancy auto'`), (*step).resetRedundancy},
	{regexp.MustCompile(`see 'atoll mirror show`), (*step).lookAfterMirrors},
	{regexp.MustCompile(`'atoll node token create --member NAME'`), (*step).giveMemberTokens},
	{regexp.MustCompile(`upstream \S+ fails`), (*step).askUpstream},
	{regexp.MustCompile(`'atoll gate ban `), (*step).banWithdrawn},
	{tornAdvice, (*step).restorePart},
	{regexp.MustCompile(`add nodes or space`), (*step).addSpace},
	{regexp.MustCompile(`'atoll cluster unfreeze'`), (*step).unfreeze},
	{regexp.MustCompile(`restore.*--resume`), (*step).resumeRestore},
	{regexp.MustCompile(`'atoll standby (?:rescue|follow)`), (*step).comeBack},
}

func (s *step) followSomeAdvice() {
	if !s.unattended {
		s.followAdvice(s.dice.oneOf(s.sites()...))
	}
}

// isLeftAlone reports whether a site has to get over its faults by itself.
func (s *step) isLeftAlone(at *site) bool { return s.unattended && !at.overwhelmed && !at.rolledBack }

// followAdvice reads the status of a site, and the last words of its nodes, and runs the remedies that these name.
func (s *step) followAdvice(at *site) {
	for _, m := range those(at.machines, func(m *machine) bool { return m.needsRescue }) {
		s.tell("%s has asked for a rescue: %s", m.name, told(s.rescueNode(m)))
	}
	asked := s.node(at)
	status, err := s.status(asked)
	if err != nil {
		return
	}
	advice := strings.Join(slices.Concat(status.Problems, status.Notes, []string{status.Remedy}), "\n")
	for _, r := range remedies {
		match := r.words.FindStringSubmatch(advice)
		m := asked
		if len(match) > 1 {
			m = at.machine(match[1])
		}
		if match == nil || m == nil || m.retired {
			continue
		}
		if err := r.run(s, m); !errors.Is(err, errAvoided) {
			s.remediesRun++
			s.tell("%s says %q: %s", asked.name, match[0], told(err))
		}
	}
}

// giveUpNamesake removes the former node of a machine that waits to join. That is only needed after more damage than a site survives.
func (s *step) giveUpNamesake(m *machine) error {
	if !s.closing || !m.site.overwhelmed {
		return errAvoided
	}
	other := s.dice.oneOf(those(m.site.machines, func(other *machine) bool { return other != m })...)
	return s.request(bySocket(other), cluster.RemoveNode, cluster.RemoveNodeInput{Node: m.name, Force: true})()
}

// refill has a node try all sources, and shows it the disks of the removed machines.
func (s *step) refill(m *machine) error {
	if s.isLeftAlone(m.site) {
		return errAvoided
	}
	folders := []string{""}
	for _, former := range m.site.former {
		for _, v := range former.volumes {
			folders = append(folders, v.path)
		}
	}
	for _, folder := range folders {
		task, err := s.world.call(bySocket(m), tasks.Refill, tasks.RefillInput{From: folder})
		for err == nil && task.State == tasks.TaskRunning {
			s.sleep(time.Second)
			task, err = s.world.call(bySocket(m), tasks.GetTask, tasks.OfTask{ID: task.ID})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *step) restartNow(m *machine) error {
	if !m.isFree() {
		return errAvoided
	}
	m.held = true
	m.troubles++
	m.stop()
	m.start()
	m.troubles--
	m.held = false
	return nil
}

// rescueNode runs 'atoll node rescue', and then starts the node.
func (s *step) rescueNode(m *machine) error {
	if !m.needsRescue || m.held {
		return errAvoided
	}
	m.held = true
	defer s.stir()()
	var lines strings.Builder
	p := m.run(func(n *node.Node, ctx context.Context) error { return n.Rescue(ctx, m.rescues > 1, &lines) })
	p.stopped = true
	if !s.await(2*time.Minute, func() bool { return p.ended }) {
		p.cancel()
	}
	if !s.await(endTimeout, func() bool { return p.ended }) {
		s.violate(nodesAgree, "the rescue of %s does not end when it is interrupted", m.name)
	}
	m.process = nil
	m.held = false
	m.rescues++ // After two that have failed, the operator gives the rest up.
	s.say("the rescue of %s reports: %q", m.name, lines.String())
	if p.err == nil {
		m.needsRescue = false
		m.rescues = 0
		m.start()
	}
	return p.err
}

// restorePart brings back a platform that a client has deleted.
func (s *step) restorePart(asked *machine) error {
	status, err := s.status(asked)
	advice := strings.Fields(tornAdvice.FindString(strings.Join(status.Problems, "\n")))
	if err != nil || len(advice) == 0 {
		return err
	}
	repository, digest, _ := strings.Cut(advice[len(advice)-1], "@")
	return s.request(s.operator(s.primary), contents.RestoreImage, contents.RestoreImageInput{Repository: repository, Digest: digest})()
}

func (s *step) cancelDrain(m *machine) error {
	return s.request(s.operator(m.site), cluster.DrainNode, cluster.DrainInput{Node: m.name, Cancel: true})()
}

func (s *step) resumeRebalancing(m *machine) error {
	return s.request(s.operator(m.site), cluster.ChangeRepair, cluster.ChangeRepairInput{RebalancePaused: "false"})()
}

func (s *step) resetRedundancy(m *machine) error {
	return s.request(s.operator(m.site), cluster.SetSetting,
		cluster.SetSettingInput{Name: "redundancy", Value: "auto"})()
}

// lookAfterMirrors lets the mirrors delete what they have held back, and removes one that fails because of a ban.
func (s *step) lookAfterMirrors(m *machine) error {
	list, err := s.world.call(bySocket(m), mirrors.ListMirrors, api.Page{})
	for _, mirror := range list.Items {
		shown, _ := json.Marshal(mirror) // It has come as JSON.
		switch {
		case mirror.Hold != nil:
			err = s.request(bySocket(m), mirrors.RunMirror, mirrors.RunMirrorInput{Name: mirror.Name, Confirm: mirror.Hold.ID})()
		case strings.Contains(string(shown), "is banned"):
			err = s.request(bySocket(m), mirrors.RemoveMirror, mirrors.Named{Name: mirror.Name})()
		}
	}
	return err
}

// giveMemberTokens starts the nodes that run and count as down again, each with a token for itself.
func (s *step) giveMemberTokens(asked *machine) error {
	status, err := s.status(asked)
	for _, n := range status.Nodes {
		m := asked.site.machine(n.ID)
		if n.State != cluster.StateDown || m == nil || !m.isFree() || !status.Works.Quorum {
			continue
		}
		if _, found := m.readCertificate(); !found { // With new disks it is a new node, which needs a plain token.
			continue
		}
		token, err := s.world.call(bySocket(asked), cluster.CreateJoinToken,
			cluster.CreateJoinTokenInput{TTL: "2h", Uses: "1", Member: m.name})
		if err != nil {
			return err
		}
		m.prepareJoin(token.Token)
		return s.restartNow(m)
	}
	return cmp.Or(err, errAvoided)
}

// askUpstream has each node see that the upstream answers again. Otherwise its last failure would count for 15 minutes.
func (s *step) askUpstream(asked *machine) error {
	for _, m := range asked.site.running() {
		for _, name := range []string{theUpstream.Name, agedUpstream, defaultUpstream} {
			if err := s.clientOf(m, name+"/"+hubRepository, s.admin).pull("unknown"); statusOf(err) != http.StatusNotFound {
				return err
			}
		}
	}
	return nil
}

// addSpace deletes what other programs have had on the disks from the start. Until the closing checks, the operator has no time for that.
func (s *step) addSpace(asked *machine) error {
	if !s.closing {
		return errAvoided
	}
	for _, m := range asked.site.machines {
		m.free(fillerFile)
	}
	return nil
}
