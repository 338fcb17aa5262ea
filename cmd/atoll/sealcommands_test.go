package main

// TestCommandsWorkRemotely runs these in their order, and TestEveryCommandIsListed fails for a command without a row.
func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "cluster seal keygen", local: "asks nobody"},
		{command: "cluster seal save", local: "gives the key only to the node's own machine"},
		{command: "cluster seal status"},
		{command: "cluster seal rotate", refused: "not sealed yet"},
	}...)
}
