package cluster

import "github.com/atollregistry/atoll/gateway/api"

// The routes about the cluster's settings.
var (
	ListSettings = api.Op[api.None, api.List[Setting]]{
		ID: "listSettings", Method: "GET", Path: "/settings",
		Needs:   api.NeedsOperate,
		Summary: "The cluster's settings of collection, retention and usage.",
	}
	SetSetting = api.Op[SetSettingInput, Setting]{
		ID: "setSetting", Method: "PUT", Path: "/settings/{name}",
		Needs: api.NeedsOperate, Audit: "settings change",
		Summary: "Change a setting on all nodes.",
	}
	UnsetSetting = api.Op[OfSetting, Setting]{
		ID: "unsetSetting", Method: "DELETE", Path: "/settings/{name}",
		Needs: api.NeedsOperate, Audit: "settings change",
		Summary: "Unset a cluster setting, so that each node's own configuration applies again.",
	}
)

// OfSetting has a request name a setting.
type OfSetting struct {
	Name string `path:"name" maxLength:"64" doc:"The setting's name." example:"retention.history"`
}

// SetSettingInput is the input of SetSetting.
type SetSettingInput struct {
	Name  string `path:"name" maxLength:"64" doc:"The setting's name." example:"retention.history"`
	Value string `query:"value" required:"true" maxLength:"8192"`
}

// Setting is one of the cluster's.
type Setting struct {
	Name  string `json:"name"`
	Value string `json:"value" doc:"What is in force: a time like 30d, true or false, a word, or a list with commas."`
	Set   bool   `json:"set" doc:"It is set for the cluster. Otherwise the value is the default, or from the configuration of the node that answers."`
	About string `json:"about"`

	Warning   string `json:"warning,omitempty" doc:"Why the value that is set may be a mistake."`
	Unchanged bool   `json:"unchanged,omitempty" doc:"In the answer to a change: it was so already."`
}
