package peers

// ClientLoad returns how many bytes the clients of the busiest node move in a second. Nodes of 0.4.0 don't tell clients from other
// nodes, so all their traffic counts.
func (p *Watcher) ClientLoad() (most uint64) {
	for _, member := range p.Members() {
		links := p.LinksOf(member.Id)
		if links != nil && links.ClientBytesPerSecond != nil {
			most = max(most, links.GetClientBytesPerSecond())
		} else {
			most = max(most, links.GetBytesPerSecond())
		}
	}
	return most
}
