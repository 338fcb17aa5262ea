// Package tasks declares the routes about long work that one node does for an operator, and that can be watched. Their
// handlers are in node.
package tasks

import (
	"time"

	"github.com/atollregistry/atoll/gateway/api"
)

// The routes about tasks.
var (
	ListTasks = api.Op[api.Page, api.List[Task]]{
		ID: "listTasks", Method: "GET", Path: "/tasks",
		Needs: api.NeedsOperate,
		Summary: "Background tasks that nodes run for operators, the newest first. Tasks that have ended are " +
			"listed for a week.",
	}
	GetTask = api.Op[OfTask, Task]{
		ID: "getTask", Method: "GET", Path: "/tasks/{id}",
		Needs:   api.NeedsOperate,
		Summary: "A task's progress, or its result.",
	}
	ListTaskFaults = api.Op[ListTaskFaultsInput, api.List[VerifyFault]]{
		ID: "listTaskFaults", Method: "GET", Path: "/tasks/{id}/faults",
		Needs:   api.NeedsOperate,
		Summary: "What a task has found to be wrong, in that order.",
	}
	EndTask = api.Op[OfTask, api.None]{
		ID: "endTask", Method: "DELETE", Path: "/tasks/{id}",
		Needs: api.NeedsOperate, Audit: "task end", OwnAudit: true,
		Summary: "End a task.",
	}
	Verify = api.Op[VerifyInput, Task]{
		ID: "verify", Method: "POST", Path: "/tasks/verify",
		Needs: api.NeedsOperate, Audit: "task start", OwnAudit: true,
		Summary: "Start to read every blob and manifest, and compare it with its digest. This is a task of the " +
			"node that answers.",
	}
	Refill = api.Op[RefillInput, Task]{
		ID: "refill", Method: "POST", Path: "/tasks/refill",
		Needs: api.NeedsOperate, Audit: "task start", OwnAudit: true,
		Summary: "Start to try all sources for the blobs that are lost. This is a task of the node that answers, " +
			"and its faults are those that stay lost.",
	}
	StartImport = api.Op[api.Body[Import], Task]{
		ID: "import", Method: "POST", Path: "/tasks/import",
		Needs: api.NeedsOperate, On: api.Unrestricted("repositories"), Audit: "task start", OwnAudit: true,
		Summary: "Start to copy what another registry has and this one lacks, with your push permissions. This is " +
			"a task of the node that answers.",
	}
)

// States of a task.
const (
	TaskRunning   = "running"
	TaskDone      = "done"
	TaskFailed    = "failed"
	TaskCancelled = "cancelled"
)

// TaskImport is the kind of task that copies from another registry. Its faults name an image in place of repositories.
const TaskImport = "import"

// TaskAdvisories is the kind of task that loads a feed of advisories.
const TaskAdvisories = "advisories"

// TaskRefill is the kind of task that stores lost blobs again. Its faults are those that stay lost.
const TaskRefill = "refill"

// TaskRetention is the kind of task that applies the rules of retention.
const TaskRetention = "retention"

// CodeTaskUnknown is the API's code for a task that there is not, or not any more.
const CodeTaskUnknown = "task_unknown"

// Task is long work that one node does for an operator. It ends with that node's process.
type Task struct {
	ID      string     `json:"id"`
	Kind    string     `json:"kind" doc:"What it does: verify, refill, retention, import or advisories."`
	Node    string     `json:"node" doc:"The node that does it."`
	By      string     `json:"by" doc:"Who has started it."`
	State   string     `json:"state" enum:"running,done,failed,cancelled"`
	Error   string     `json:"error,omitempty" doc:"Why it has failed."`
	Doing   string     `json:"doing,omitempty" doc:"What it is doing or waiting for, in words."`
	Started time.Time  `json:"started"`
	Ended   *time.Time `json:"ended,omitempty"`
	// Blobs, Manifests and Bytes are what it has gone through so far, and Faults how many it has found.
	Blobs     uint64 `json:"blobs" doc:"How many it has read, deleted or copied so far."`
	Manifests uint64 `json:"manifests"`
	Tags      uint64 `json:"tags,omitempty"`
	Bytes     uint64 `json:"bytes"`
	Faults    uint64 `json:"faults" doc:"What was wrong so far. Not all of many are listed."`
}

// OfTask has a request name a task.
type OfTask struct {
	ID string `path:"id" doc:"The task's id."`
}

// ListTaskFaultsInput is the input of ListTaskFaults.
type ListTaskFaultsInput struct {
	ID string `path:"id" doc:"The task's id."`
	api.Page
}

// VerifyFault is a blob or manifest that can't be read, or does not match its digest.
type VerifyFault struct {
	// Kind is blob or manifest.
	Kind   string `json:"kind"`
	Digest string `json:"digest"`
	// Repositories are the first 20 that have it.
	Repositories []string `json:"repositories"`
	Error        string   `json:"error"`
	// Images are the first that need the blob, by their tags if they have any.
	Images []string `json:"images,omitempty" doc:"The first images that need the blob, by their tags if they have any."`
	// Tried says for each source why the blob could not be refilled from it.
	Tried []string `json:"tried,omitempty" doc:"For each source, why the blob could not be refilled from it."`
}

// VerifyInput is the input of Verify.
type VerifyInput struct {
	Rate uint64 `query:"rate" doc:"How many bytes a second it reads at most; 0 for no limit."`
}

// RefillInput is the input of Refill.
type RefillInput struct {
	From string `query:"from" maxLength:"4096" doc:"An old folder on the node's machine to search first. Only the node's socket takes it."`
}

// Import says what to import.
type Import struct {
	From         string   `json:"from" doc:"The registry's URL."`
	User         string   `json:"user,omitempty"`
	Password     string   `json:"password,omitempty" doc:"The password. It is kept only in memory."`
	CA           string   `json:"ca,omitempty" doc:"CAs to trust in addition to those of the system, in PEM."`
	Repositories []string `json:"repositories,omitempty" doc:"Like team/app, team/** or team/app:v1.*. By default all."`
	Prefix       string   `json:"prefix,omitempty" doc:"What precedes their names here, like old/."`
	Platforms    []string `json:"platforms,omitempty" doc:"Of an index, copy only platforms like linux/amd64. By default all."`
	Overwrite    bool     `json:"overwrite,omitempty" doc:"Also move tags that were pushed here."`

	PublishPrivate bool `json:"publish_private,omitempty" doc:"Also take a private project's images to a place that is not private."`
}
