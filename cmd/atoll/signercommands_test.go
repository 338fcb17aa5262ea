package main

// TestCommandsWorkRemotely runs these in their order, and TestEveryCommandIsListed fails for a command without a row.
func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "security signer add", args: "release --key testdata/signer.pub"},
		{command: "security signer list"},
		{command: "security signer show", args: "release"},
		{command: "security signer change", args: "release --repositories prod/**"},
		{command: "security signer remove", args: "release"},
	}...)
}
