package main

// TestCommandsWorkRemotely runs these in their order, and TestEveryCommandIsListed fails for a command without a row.
func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "security advisories status"},
		{command: "security advisories load", args: "hub/feed", refused: "bring the image here"},
		{command: "security advisories unload"},
		{command: "image vulnerabilities", args: "none:v1", refused: "unknown"},
	}...)
}
