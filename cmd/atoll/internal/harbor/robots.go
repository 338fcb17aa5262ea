package harbor

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata/policy"
)

// maxRobotPatterns bounds the patterns in a robot's own permissions.
const maxRobotPatterns = 100

// comesWith has the permissions of Harbor that each of ours includes, so that they need no note.
var comesWith = map[string][]string{
	"pull":   {"repository:pull", "repository:list", "repository:read", "artifact:list", "artifact:read", "artifact-addition:read", "tag:list", "accessory:list"},
	"push":   {"repository:push", "artifact:create", "tag:create"},
	"delete": {"repository:delete", "artifact:delete", "tag:delete"},
}

// addRobot adds a robot under its whole name, so that pull secrets stay valid. project is empty for a system robot.
func (t *translation) addRobot(r robot, project string) {
	about := fmt.Sprintf("robot %q", r.Name)
	if err := t.checkRobot(r, project); err != nil {
		t.loseAccess(about, r, "replace it by a new robot in Harbor", "left out: %v", err)
		return
	}
	made := configfile.Robot{Description: t.description(about, r.Description), Disabled: r.Disable, Rules: t.permissions(about, r, project)}
	made.SourceID = fmt.Sprint(r.ID)
	if made.Project = project; policy.ProjectOfRobot(r.Name) != project {
		if made.Project = ""; policy.ProjectOfRobot(r.Name) != "" { // Otherwise it would be taken for a robot of that project.
			made.Project = configfile.NoProject
		}
		t.note(about, "it keeps its name and permissions, but does not belong to the project, which takes the prefix robot$")
	}
	switch expires := time.Unix(r.Expires, 0).UTC(); {
	case r.Expires != -1 && !expires.After(t.now):
		made.Disabled = true
		t.note(about, "it expired on %s, so it comes disabled and without a secret", expires.Format(time.DateOnly))
	default:
		t.giveSecret(about, r, &made)
	}
	put(&t.file.Robots, r.Name, made)
}

// loseAccess is lose for a robot that can log in, and a note for any other.
func (t *translation) loseAccess(about string, r robot, remedy, format string, args ...any) {
	if r.Disable || r.Expires != -1 && r.Expires <= t.now.Unix() {
		t.note(about, format, args...)
	} else {
		t.lose(about, remedy, format, args...)
	}
}

func (t *translation) checkRobot(r robot, project string) error {
	switch named := policy.ProjectOfRobot(r.Name); {
	case r.Editable != nil && !*r.Editable:
		return errors.New("it logs in with a token of Harbor 2.1 or older, which only Harbor can check")
	case inside(t.file.Robots)(r.Name), inside(t.file.Users)(r.Name):
		return errors.New("another account has its name")
	case named != project && inside(t.file.Projects)(named):
		return fmt.Errorf("its name would make it a robot of project %s", named)
	}
	return checkAccountName(r.Name)
}

// permissions returns a robot's own, one entry for each set of rights.
func (t *translation) permissions(about string, r robot, project string) (made []configfile.Permission) {
	ofSystem := slices.DeleteFunc(slices.Clone(r.Permissions), func(p permission) bool { return p.Kind != "system" })
	if project == "" && len(ofSystem) > 0 && len(ofSystem) < len(r.Permissions) && t.client.info.isBefore(sinceMixedRobots) {
		t.note(about, "this Harbor ignores its permissions in projects, since it has some for the system, so they are left out")
		r.Permissions = ofSystem
	}
	where, lost, count := map[string][]string{}, map[string]bool{}, 0
	for _, p := range r.Permissions {
		rights, rest := rightsOf(p, r.Permissions, project != "")
		for _, access := range rest {
			lost[access] = true
		}
		pattern := p.Namespace + "/**"
		switch {
		case len(rights) == 0:
			continue
		case p.Namespace == "*" && project == "":
			pattern = "**"
		case !inside(t.file.Projects)(p.Namespace), project != "" && p.Namespace != project:
			t.note(about, "its permissions in %q are left out, since that is no project of this file that it can reach", p.Namespace)
			continue
		}
		if count++; count > maxRobotPatterns {
			t.loseAccess(about, r, "divide it into two in Harbor",
				"its permissions in %s are left out, since a robot has at most %d patterns", p.Namespace, maxRobotPatterns)
			continue
		}
		key := strings.Join(rights, " ")
		where[key] = append(where[key], pattern)
	}
	if lost["repository:push"] || lost["repository:delete"] {
		t.loseAccess(about, r, "let it pull in Harbor too", "it may push or delete where it may not pull, which has no equal")
	}
	if len(lost) > 0 {
		t.note(about, "these permissions have no equal by themselves, and are left out: %s", strings.Join(slices.Sorted(maps.Keys(lost)), ", "))
		t.cautions = append(t.cautions, t.notes[len(t.notes)-1])
	}
	for _, rights := range slices.Sorted(maps.Keys(where)) {
		made = append(made, configfile.Permission{Repositories: slices.Sorted(slices.Values(where[rights])), Rights: strings.Fields(rights)})
	}
	return made
}

// rightsOf returns the rights that give no more than a permission does, and what remains of it. Each of ours includes pull, which in
// Harbor comes with push only for the robot of a project. What any of the robot's permissions denies is not given.
func rightsOf(p permission, all []permission, ofProject bool) (rights, rest []string) {
	for _, access := range p.Access {
		if cmp.Or(access.Effect, "allow") == "allow" {
			rest = append(rest, access.Resource+":"+access.Action)
		}
	}
	has := func(action string) bool {
		return p.Kind == "project" && slices.Contains(rest, "repository:"+action) && !slices.ContainsFunc(all, func(other permission) bool { return other.denies(action) })
	}
	if has("pull") || ofProject && has("push") && !p.denies("pull") {
		rights = append([]string{"pull"}, slices.DeleteFunc([]string{"push", "delete"}, func(right string) bool { return !has(right) })...)
	}
	for _, right := range rights {
		rest = slices.DeleteFunc(rest, func(access string) bool { return slices.Contains(comesWith[right], access) })
	}
	return rights, rest
}

func (p permission) denies(action string) bool {
	return slices.ContainsFunc(p.Access, func(access struct{ Resource, Action, Effect string }) bool {
		return access.Effect == "deny" && (access.Resource == "repository" || access.Resource == "*") && (access.Action == action || access.Action == "*")
	})
}
