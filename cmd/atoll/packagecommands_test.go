package main

// TestCommandsWorkRemotely runs these in their order, and TestEveryCommandIsListed fails for a command without a row.
func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "image packages", args: "nowhere:one", refused: "nowhere:one"},
		{command: "security find", args: "--package openssl"},
		{command: "security inventory status"},
		{command: "security inventory retry", refused: "reads no layers"},
	}...)
}
