package main

// TestCommandsWorkRemotely runs these in their order, and TestEveryCommandIsListed fails for a command without a row.
func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "cluster address add", args: "192.0.2.11", refused: "atoll-address does not run"},
		{command: "cluster address list"},
		{command: "cluster address remove", args: "192.0.2.11", refused: "is no floating address"},
		{command: "cluster address serve", local: "changes this machine's addresses"},
	}...)
}
