// Package keys declares the routes that list the cluster's keys, and that seal them.
package keys

import (
	"time"

	"github.com/atollregistry/atoll/gateway/api"
)

// Key describes a key or a stored secret, and has no part of it.
type Key struct {
	Kind    string     `json:"kind" doc:"What it is for, such as node-ca or token. For a file, the setting that names it."`
	Name    string     `json:"name,omitempty" doc:"Which one of its kind: a number, a fingerprint, a path, or the name of its owner."`
	Created *time.Time `json:"created,omitempty" doc:"For a file, its last change. Absent if that is not known."`
	Node    string     `json:"node,omitempty" doc:"The node that has it. Absent if it is in the metadata, which all nodes have."`
	Replace string     `json:"replace" doc:"The command or the steps that replace it."`
}

// ListKeys lists the keys by kind and name.
var ListKeys = api.Op[api.Page, api.List[Key]]{ID: "listKeys", Method: "GET", Path: "/keys", Needs: api.NeedsOperate,
	Summary: "The cluster's keys and this node's secret files, with their age and how to replace them."}
