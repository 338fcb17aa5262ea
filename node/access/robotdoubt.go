package access

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	atoll "github.com/atollregistry/atoll/proto"
)

// doubtRobotRules warns of a rule of a project's robot that names the project as if that were all of its repositories.
func doubtRobotRules(robot *atoll.Account) (doubts []string) {
	project := robot.GetProject()
	if slices.ContainsFunc(robot.GetRules(), func(rule *atoll.PolicyRule) bool { return slices.Contains(rule.GetRepositories(), project) }) {
		doubts = append(doubts, fmt.Sprintf("%s is only the repository of that very name: write %[1]s/** for all of the project", project))
	}
	return doubts
}

// doubtSeenSecrets warns that a robot has a secret which somebody has seen whose account is disabled or gone.
func (o *Access) doubtSeenSecrets(robot *atoll.Account) (doubts []string) {
	var gone []string
	for _, secret := range robot.GetSecrets() {
		for _, subject := range secret.GetSeenBy() {
			if who, err := policy.ParseSubject(subject); err == nil && o.hasLeft(who) && !slices.Contains(gone, subject) {
				gone = append(gone, subject)
			}
		}
	}
	if len(gone) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("a secret of %s is known to %s, who can no longer log in: give the robot a new secret, and end the old ones at once",
		robot.GetName(), strings.Join(gone, ", "))}
}

// hasLeft reports whether somebody's account is disabled or gone. That is not known of people who log in without one.
func (o *Access) hasLeft(who policy.Subject) bool {
	account, err := o.Store.LocalAccount(who.Name)
	if errors.Is(err, metadata.ErrAccountUnknown) {
		return o.LacksAccount(who.String())
	}
	return account.GetDisabled()
}
