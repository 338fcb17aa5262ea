package main

func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "repository access", args: "app"}, {command: "account whoami"}, {command: "policy group list"},
		{command: "policy check", args: "app"},
	}...)
}
