package configfile

import "github.com/atollregistry/atoll/gateway/api"

// The routes about dump and apply. Each change that is applied has its own audit event, such as "project add".
var (
	DumpConfiguration = api.Op[api.None, ConfigDump]{ID: "dumpConfiguration", Method: "GET", Path: "/configuration", Needs: api.NeedsOperate,
		Summary: "All that is configured in the cluster, as a file without secrets."}
	ApplyConfiguration = api.Op[api.Body[ApplyRequest], ApplyResult]{ID: "applyConfiguration", Method: "POST", Path: "/configuration",
		Needs: api.NeedsOperate, Audit: "KIND ACTION", OwnAudit: true, MaxBodyBytes: MaxBytes,
		Summary: "Make the cluster match files, or tell the difference. If they have mistakes, nothing changes."}
	ListSources = api.Op[api.None, SourceList]{ID: "listConfigurationSources", Method: "GET", Path: "/configuration/sources", Needs: api.NeedsOperate,
		Summary: "The sources whose files were applied, with their projects."}
	GetConfigurationSchema = api.Op[api.None, map[string]any]{ID: "getConfigurationSchema", Method: "GET",
		Path: "/configuration/schema.json", Needs: api.NeedsNothing, Summary: "The JSON Schema of these files, for editors."}
)
