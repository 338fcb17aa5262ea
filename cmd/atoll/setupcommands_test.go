package main

// TestEveryCommandIsListed fails for a command without a row.
func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "init", local: "sets up this machine"},
		{command: "trust", local: "changes this machine's files"},
		{command: "cluster ca registry", refused: "does not issue its certificate"},
		{command: "join", local: "sets up this machine"},
	}...)
}
