package main

// TestEveryCommandIsListed fails for a command without a row.
func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "init", local: "sets up this machine"},
		{command: "join", local: "sets up this machine"},
	}...)
}
