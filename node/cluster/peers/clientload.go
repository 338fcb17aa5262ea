package peers

// ClientLoad returns how many bytes the clients of the busiest node move in a second.
func (p *Watcher) ClientLoad() (most uint64) {
	for _, member := range p.Members() {
		most = max(most, p.LinksOf(member.Id).GetClientBytesPerSecond())
	}
	return most
}
