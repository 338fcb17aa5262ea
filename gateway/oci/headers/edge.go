package headers

// The headers of the pulls that an edge passes on to its cluster.
const (
	// EdgePass identifies the edge in a request. Authorization stays its client's.
	EdgePass = "Atoll-Edge"
	// EdgeGrant answers a GET of a blob in place of its bytes.
	EdgeGrant = "Atoll-Edge-Grant"
	// EdgeOpen says that the edge may serve a manifest to anybody while it is cut off. It has the repository's full name.
	EdgeOpen = "Atoll-Edge-Open"
	// EdgeRefused says that a refusal is about the edge, and not about its client.
	EdgeRefused = "Atoll-Edge-Refused"
	// EdgeCluster says which cluster answers, so that an edge takes no other one's word.
	EdgeCluster = "Atoll-Edge-Cluster"
)
