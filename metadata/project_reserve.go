package metadata

// Some records are bounded for each project, and for all projects together. Other projects can use up the second bound, so it does not
// hold for a project's first few.

const (
	// reservesLevel is the level from which projects, bans and operators have room that others can't take.
	reservesLevel = 5
	// operatorsProjects is how many of MaxProjects users can't create.
	operatorsProjects = 2000
)

func projectReserve(level uint32, limit int) int {
	if level < reservesLevel {
		return 0
	}
	return limit / 10
}

// reserve is ProjectReserve for a command. A restore brings records in another order than they were made in, so all of them get room.
func (c *commandTx) reserve(limit int) int {
	if c.level >= reservesLevel && c.command.GetFromBackup() {
		return limit
	}
	return projectReserve(c.level, limit)
}

// ProjectReserve returns how many records a project can have whatever the others have, given the limit for one project.
func (s *Store) ProjectReserve(limit int) int { return projectReserve(s.Level(), limit) }
