package metadata

import (
	"errors"
	"math"

	"github.com/atollregistry/atoll/proto"
)

// projectRobotsLevel is the level from which the robots of each project are listed. Their names need not begin with the project's.
const projectRobotsLevel = 4

var (
	// bucketRobotsByProject has an empty value for project 0 account.
	bucketRobotsByProject = declareRawBucket("robots-by-project", projectRobotsLevel, restored())
	// keyProjectRobots says how far its backfill has come.
	keyProjectRobots = declareRawKey("project-robots", projectRobotsLevel, leftOut(ofIndexes))
)

// moveRobot follows a change of an account's project. Either may be empty.
func (c *commandTx) moveRobot(name, from, to string) error {
	if c.level < projectRobotsLevel || from == to {
		return nil
	}
	if err := c.Remove(bucketRobotsByProject, keyOf(from, name)); err != nil || to == "" {
		return err
	}
	return c.PutValue(bucketRobotsByProject, keyOf(to, name), nil)
}

func (c *commandTx) listOldRobot(name, _ string) error {
	var account proto.Account
	if err := c.MustRecord(bucketAccounts, keyOf(name), &account); err != nil {
		return err
	}
	return c.moveRobot(name, "", account.GetProject())
}

// robotsOf returns the sorted names of a project's robots. Until they are all listed, it has to read every account.
func (c *commandTx) robotsOf(project string) (names []string, _ error) {
	pending, err := c.Has(bucketCluster, []byte(keyProjectRobots))
	if err != nil {
		return nil, err
	}
	if c.level >= projectRobotsLevel && !pending {
		names, _, err = c.Suffixes(bucketRobotsByProject, span{Prefix: keyOf(project, "")}, math.MaxInt)
		return names, err
	}
	err = c.view.scanRecords(bucketAccounts, span{}, func(_ []byte, account *proto.Account) error {
		if account.GetProject() == project {
			names = append(names, account.GetName())
		}
		return nil
	})
	return names, err
}

// deleteRobotsOf deletes a project's robots, so that none gets into a later project of that name. It returns their names.
func (c *commandTx) deleteRobotsOf(project string) ([]string, error) {
	names, err := c.robotsOf(project)
	if err != nil {
		return nil, err
	}
	var subjects []string
	for _, name := range names {
		subjects = append(subjects, "robot:"+name)
		if err := errors.Join(c.dropAccount(name, project), c.noteRemovedWithProject(name, project)); err != nil {
			return nil, err
		}
		if err := c.recordGoneWithProject(proto.ChangeAction_CHANGE_ACTION_ACCOUNT_DELETED, name); err != nil {
			return nil, err
		}
	}
	return names, c.stopWorkOf(subjects...)
}
