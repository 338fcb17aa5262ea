package main

// TestCommandsWorkRemotely runs these in their order, and TestEveryCommandIsListed fails for a command without a row.
func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "address add", args: "192.0.2.11", refused: "atoll-address does not run"},
		{command: "address list"},
		{command: "address remove", args: "192.0.2.11", refused: "is no floating address"},
		{command: "address serve", local: "changes this machine's addresses"},
	}...)
}
