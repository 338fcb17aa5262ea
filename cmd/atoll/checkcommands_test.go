package main

// TestEveryCommandIsListed fails for a command without a row.
func init() {
	capabilityCommands = append(capabilityCommands, remoteCommand{command: "check", local: "names its registry in an argument"})
}
