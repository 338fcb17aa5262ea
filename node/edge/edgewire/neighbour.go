package edgewire

// MaxUnreachable bounds the neighbours in a report.
const MaxUnreachable = 4

// Neighbour is another edge of the group, and the address that it has given for its neighbours.
type Neighbour struct {
	ID      string `json:"id"`
	Address string `json:"address"`
}
