package main

// TestCommandsWorkRemotely runs these, and TestEveryCommandIsListed fails for a command without a row.
func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "cluster dump"},
		{command: "cluster apply", args: "-f {policy}", refused: `unknown key "rules"`},
	}...)
}
