package main

// TestCommandsWorkRemotely runs these in their order, and TestEveryCommandIsListed fails for a command without a row.
func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "node maintenance", args: "n1 --for 4h", refused: "node n1 should not be stopped now"},
		{command: "node maintenance", args: "n1 --for 4h --force"},
		{command: "node maintenance", args: "n1 --end"},
	}...)
}
