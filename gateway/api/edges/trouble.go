package edges

// EdgeTrouble is why an edge takes less load off the cluster than it could.
type EdgeTrouble struct {
	Unreachable []EdgeNeighbour `json:"unreachable,omitempty" doc:"The last few neighbours that it has needed, and that don't answer it. They may have stopped."`
	NoLogin     bool            `json:"no_login,omitempty" doc:"Its clients ask for private images without a login, so they may be pulling them from the cluster."`
}

// EdgeNeighbour is another edge of the group, and the address that it has given for its neighbours.
type EdgeNeighbour struct {
	ID      string `json:"id"`
	Address string `json:"address"`
}
