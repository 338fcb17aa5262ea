package main

import "testing"

// TestCommandsWorkRemotely runs these in their order, and TestEveryCommandIsListed fails for a command without a row.
func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "standby token", args: "--name second"},
		{command: "standby status"},
		{command: "standby follow", args: "{endpoint}", refused: "the token is missing"},
		{command: "standby promote"},
		{command: "standby rescue"},
		{command: "standby remove", args: "second"},
	}...)
}

func TestDumpNamesTheRulingsThatItLacks(t *testing.T) {
	s := startSite(t, 1)
	digest := s.push("app", "v1")
	s.has("without rulings", s.warnings("cluster dump"), "!warning")
	s.atoll("gate ban app:v1 --reason malware")
	s.atoll("gate except team/** --reason migration --ttl 1h")
	s.has("the warnings", s.warnings("cluster dump"), "lacks ban", digest, "malware", "lacks exception", "team/**")
	s.has("the dump", s.dump(), "!malware")
}
