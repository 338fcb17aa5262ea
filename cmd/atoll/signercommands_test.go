package main

// TestCommandsWorkRemotely runs these in their order, and TestEveryCommandIsListed fails for a command without a row.
func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "signer add", args: "release --key testdata/signer.pub"},
		{command: "signer list"},
		{command: "signer show", args: "release"},
		{command: "signer change", args: "release --repositories prod/**"},
		{command: "signer remove", args: "release"},
	}...)
}
