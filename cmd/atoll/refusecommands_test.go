package main

// TestCommandsWorkRemotely runs these, and TestEveryCommandIsListed fails for a command without a row.
func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "cluster refuse", args: "1234:5:9f3c01ab", refused: "has not halted"},
		{command: "cluster refuse", args: "1234", refused: "is not the name of a log entry"},
	}...)
}
