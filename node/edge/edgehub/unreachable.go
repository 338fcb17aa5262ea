package edgehub

import (
	"fmt"

	"github.com/atollregistry/atoll/gateway/api/edges"
)

// brokenLinks returns, by group, a phrase for each edge that can't reach a neighbour although both are online.
func brokenLinks(all []edges.Edge) map[string][]string {
	online := map[string]string{}
	for _, edge := range all {
		if edge.State == edges.Online {
			online[edge.Group+"/"+edge.ID] = edge.Name
		}
	}
	links := map[string][]string{}
	for _, edge := range all {
		if edge.State != edges.Online || edge.Trouble == nil {
			continue
		}
		for _, neighbour := range edge.Trouble.Unreachable {
			if name, found := online[edge.Group+"/"+neighbour.ID]; found {
				links[edge.Group] = append(links[edge.Group], fmt.Sprintf("%s can't reach %s at %q", edge.Name, name, neighbour.Address))
				break
			}
		}
	}
	return links
}
