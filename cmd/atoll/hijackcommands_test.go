package main

// TestCommandsWorkRemotely runs these in their order, and TestEveryCommandIsListed fails for a command without a row.
func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "upstream waiting"},
		{command: "upstream withdrawn"},
		{command: "image layers"},
	}...)
}
