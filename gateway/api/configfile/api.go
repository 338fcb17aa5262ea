package configfile

// MaxBytes bounds a request to apply files, with their secrets.
const MaxBytes = 32 << 20

// ConfigSource is one file.
type ConfigSource struct {
	Name string `json:"name" maxLength:"1024" doc:"The name that mistakes are reported with."`
	Text string `json:"text" doc:"YAML, with one document or several."`
	// The server reads neither files nor variables. The client does, and sends these.
	Values map[string]string `json:"values,omitempty" doc:"What the file refers to, by file:PATH or env:NAME."`
	Unread map[string]string `json:"unread,omitempty" doc:"For references that could not be read, why not."`
}

// ApplyRequest asks to make the cluster match files.
type ApplyRequest struct {
	Files      []ConfigSource `json:"files"`
	Prune      bool           `json:"prune,omitempty" doc:"Remove what the sections of the files leave out."`
	DryRun     bool           `json:"dry_run,omitempty" doc:"Say what would change, and change nothing."`
	Plan       string         `json:"plan,omitempty" doc:"From a dry run: change nothing unless the difference is still that one."`
	StopImages bool           `json:"stop_images,omitempty" doc:"Confirms that gates may stop images that are in use."`
	Sync       bool           `json:"sync,omitempty" doc:"Remove what earlier files of the same source have given, and this one leaves out."`
	RemoveMany bool           `json:"remove_many,omitempty" doc:"Confirms that sync may remove a large part of what the source has given."`
	Unattended bool           `json:"unattended,omitempty" doc:"Apply only the objects that have changed in the files since the last such run, and give no secret or key twice."`
	Force      bool           `json:"force,omitempty" doc:"Confirms that the files may lock out you or the last operator."`
}

// IsLargePart reports whether a sync removes so much of what it manages that this needs a confirmation.
func IsLargePart(removed, managed int) bool { return removed >= 10 && removed > managed/4 }

// Actions of a ConfigChange.
const (
	Add    = "add"
	Change = "change"
	Remove = "remove"
)

// ConfigChange is the difference in one object.
type ConfigChange struct {
	Action  string   `json:"action" doc:"add, change or remove."`
	Kind    string   `json:"kind" doc:"The section of the file, in the singular: setting, policy, project, edge-group and so on."`
	Name    string   `json:"name,omitempty"`
	Details []string `json:"details,omitempty" doc:"What changes, a line each, without secrets."`
}

// String returns the action and the object, such as "add project web".
func (c ConfigChange) String() string {
	if c.Name == "" {
		return c.Action + " " + c.Kind
	}
	return c.Action + " " + c.Kind + " " + c.Name
}

// ApplyResult is the difference between files and the cluster.
type ApplyResult struct {
	Changes     []ConfigChange `json:"changes"`
	Warnings    []string       `json:"warnings,omitempty" doc:"Consequences that you may have overlooked, and what is left to do."`
	Plan        string         `json:"plan" doc:"Names this difference."`
	StopsImages bool           `json:"stops_images,omitempty" doc:"Gates stop images that are in use, which the warnings name."`
	RemovesMany bool           `json:"removes_many,omitempty" doc:"Sync removes a large part of what the source has given, which a warning counts."`
	Applied     bool           `json:"applied" doc:"The cluster matches the files now. False for a dry run."`
	Local       []string       `json:"local,omitempty" doc:"For a file with a source: what the cluster has that the source has never given."`
	Unrecorded  bool           `json:"unrecorded,omitempty" doc:"In a dry run: a run would record which objects of project owners the files name."`
}

// SourceList has the sources whose files were applied.
type SourceList struct {
	Projects map[string][]string          `json:"projects" doc:"The names of the projects that each source has given."`
	IDs      map[string]map[string]string `json:"ids,omitempty" doc:"Their ids at the source, by source and name."`
}

// ConfigDump is what is configured in a cluster.
type ConfigDump struct {
	Text string `json:"text" doc:"YAML, without secrets."`
}

// CodeMistakes is the code of the API's error for files with mistakes. Its message has a line for each, as FILE:LINE: TEXT.
const CodeMistakes = "mistakes"
