package main

import "strings"

// TestCommandsWorkRemotely runs these in their order, and TestEveryCommandIsListed fails for a command without a row.
func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "gate list"},
		{command: "gate report", args: "prod/**"},
		{command: "gate check", args: "{host}/app:one"},
		{command: "gate ban", args: "sha256:" + strings.Repeat("0", 64) + " --reason leaked"},
		{command: "gate except", args: "prod/** --reason hotfix --ttl 1h"},
		{command: "gate revoke", args: "none", refused: "there is no ban or exception none"},
	}...)
}
