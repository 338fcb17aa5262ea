package main

// TestCommandsWorkRemotely runs these in their order, and TestEveryCommandIsListed fails for a command without a row.
func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "image pull", args: "{host}/app:one --to {policy}.files", refused: "it has no files"},
		{command: "edge containerd", local: "writes a file on this machine"},
	}...)
}
