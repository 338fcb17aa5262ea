package main

// TestCommandsWorkRemotely runs this.
func init() {
	capabilityCommands = append(capabilityCommands, remoteCommand{command: "status", args: "--history"})
}
