package main

// TestCommandsWorkRemotely runs these in their order, and TestEveryCommandIsListed fails for a command without a row.
func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "running report", args: "prod /dev/null --allow-empty"},
		{command: "running list"},
		{command: "running reporter list"},
		{command: "running reporter remove", args: "prod"},
	}...)
}
