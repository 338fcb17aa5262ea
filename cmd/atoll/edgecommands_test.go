package main

// TestCommandsWorkRemotely runs these in their order, and TestEveryCommandIsListed fails for a command without a row.
func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "edge serve", local: "runs an edge"},
		{command: "edge token", args: "--group gpu"},
		{command: "edge tokens", args: "--group gpu"},
		{command: "edge group set", args: "gpu --open app --offline 7d"},
		{command: "edge group rotate", args: "gpu"},
		{command: "edge group list"},
		{command: "edge list"},
		{command: "edge warm", args: "{host}/app:one --group gpu"},
		{command: "edge warm rule add", args: "app --group gpu"},
		{command: "edge warm list", args: "--group gpu"},
		{command: "edge warm rule remove", args: "app --group gpu"},
		{command: "edge warm stop", args: "app:one --group gpu"},
		{command: "edge remove", args: "host --group gpu --force"},
		{command: "edge revoke", args: "1 --group gpu"},
		{command: "edge group remove", args: "gpu"},
	}...)
}
