package main

// TestCommandsWorkRemotely runs these in their order, and TestEveryCommandIsListed fails for a command without a row.
func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "node maintenance", args: "n1 --for 4h", refused: "can't do without node n1"},
		{command: "node maintenance", args: "n1 --for 4h --force"},
		{command: "node maintenance", args: "n1 --end"},
	}...)
}
